import { type ClientCommand, type Outcome, withVersion1Wording } from '@kimberlite/kernel';
import { encodeOutcomes } from '../client/outcomes.ts';

// While protocol version 1 is in force, every replica rejects a newer command and stores the error of a release that does
// not know it. Only the reply that the primary sends gives the real reason.

const message =
  'token revocation needs protocol version 2, but version 1 is in force; upgrade and start every node, then retry when `kimberlite status --json` shows versionInForce 2';

export const needsVersion2 = (command: ClientCommand): boolean =>
  command.type === 'RevokeTokens' || (command.type === 'Query' && command.query.table === '$revocations');

export function explainedReply(
  commands: readonly ClientCommand[],
  outcomes: readonly Outcome[],
  isTooMuch: boolean,
): Uint8Array {
  const explained = outcomes.map((outcome, i): Outcome => {
    const command = commands[i];
    if (command === undefined || !needsVersion2(command)) return withVersion1Wording(outcome);
    const path = command.type === 'Query' ? 'table' : 'type';
    return {
      ok: false,
      position: outcome.position,
      error: { code: 'InvalidCommand', message, retryable: false, path },
    };
  });
  return encodeOutcomes(explained, isTooMuch);
}
