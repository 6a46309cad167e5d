import {
  changeBytesMax,
  type ClientCommand,
  type Outcome,
  validateInVersion,
  withVersion1Wording,
} from '@kimberlite/kernel';
import { encodeOutcomes } from '../client/outcomes.ts';

// While protocol version 1 is in force, every replica rejects a newer command and stores the error of a release that does
// not know it. Only the reply that the primary sends gives the real reason.

const advice =
  'needs protocol version 2, but version 1 is in force; upgrade and start every node, then retry when `kimberlite status --json` shows versionInForce 2';

/** A valid command that version 1 finds invalid uses a newer operator, aggregate or field. */
function newerSyntax(command: ClientCommand): readonly [feature: string, path: string] | undefined {
  const valid = validateInVersion(command, 1);
  if (valid.ok) return undefined;
  const path = 'path' in valid.error ? valid.error.path : '';
  return [`${path || 'the command'} uses a feature that`, path];
}

/** What the command uses that version 1 lacks, and the field that asks for it. */
function newerFeature(command: ClientCommand): readonly [feature: string, path: string] | undefined {
  switch (command.type) {
    case 'RevokeTokens':
      return ['token revocation', 'type'];
    case 'Query':
      return command.query.table === '$revocations' ? ['token revocation', 'table'] : newerSyntax(command);
    case 'CreateProjection':
      return newerSyntax(command);
    case 'Transaction':
      return command.if.some(({ where }) => where !== undefined) ? newerSyntax(command) : undefined;
    case 'CreateTenant':
    case 'SetQuota':
      return command.idempotencyWindow === undefined ? undefined : ['idempotencyWindow', 'idempotencyWindow'];
    case 'SetRetention':
      return (command.retainBytes ?? 0) > changeBytesMax
        ? [`retainBytes above ${changeBytesMax}`, 'retainBytes']
        : undefined;
    default:
      return undefined;
  }
}

export const needsVersion2 = (command: ClientCommand): boolean => newerFeature(command) !== undefined;

export function explainedReply(
  commands: readonly ClientCommand[],
  outcomes: readonly Outcome[],
  isTooMuch: boolean,
): Uint8Array {
  const explained = outcomes.map((outcome, i): Outcome => {
    const command = commands[i];
    const newer = command && newerFeature(command);
    if (newer === undefined) return withVersion1Wording(outcome);
    const [feature, path] = newer;
    return {
      ok: false,
      position: outcome.position,
      error: { code: 'InvalidCommand', message: `${feature} ${advice}`, retryable: false, path },
    };
  });
  return encodeOutcomes(explained, isTooMuch);
}
