import type { Result } from '@kimberlite/base';
import {
  changeBytesMax,
  type ClientCommand,
  type KernelError,
  type Outcome,
  validate,
  validateInVersion,
  withVersion1Wording,
} from '@kimberlite/kernel';
import { decodeCommands } from '../client/commands.ts';
import { encodeOutcomes } from '../client/outcomes.ts';

// While protocol version 1 is in force, every replica rejects a newer command and stores the error of a release that does
// not know it. Only the reply that the primary sends gives the real reason.

const advice =
  'needs protocol version 2, but version 1 is in force; upgrade and start every node, then retry when `kimberlite status --json` shows versionInForce 2';

/** What the command uses that version 1 lacks. `path` is the field at which version 1 rejects it. */
function newerFeature(command: ClientCommand, path: string): string {
  if (command.type === 'Query' && command.query.table === '$timers') return command.query.table;
  if (command.type === 'RevokeTokens' || (command.type === 'Query' && path === 'table')) return 'token revocation';
  if (path === 'retainBytes') return `retainBytes above ${changeBytesMax}`;
  if (path !== 'type') return path === 'idempotencyWindow' ? path : `${path || 'the command'} uses a feature that`;
  return command.type === 'Transaction' ? 'this type of command' : command.type;
}

export function needsUpgrade(body: Uint8Array, versionInForce: number): boolean {
  const commands = decodeCommands(body);
  return commands.ok && commands.value.some((each) => !validateInVersion(each, versionInForce).ok && validate(each).ok);
}

/** The reply to admitted commands, some of which failed the validation of version 1. */
export function explainedReply(
  admitted: readonly ClientCommand[],
  inVersion1: readonly Result<unknown, KernelError>[],
  outcomes: readonly Outcome[],
  isTooMuch: boolean,
): Uint8Array {
  const explained = outcomes.map((outcome, i): Outcome => {
    const [command, checked] = [admitted[i], inVersion1[i]];
    if (command === undefined || checked?.ok !== false) return withVersion1Wording(outcome);
    const { at } = checked.error;
    const path = 'path' in checked.error ? checked.error.path : '';
    const message = `${at === undefined ? '' : `${at}: `}${newerFeature(command, path)} ${advice}`;
    return {
      ok: false,
      position: outcome.position,
      error: { code: 'InvalidCommand', message, retryable: false, path, ...(at !== undefined && { at }) },
    };
  });
  return encodeOutcomes(explained, isTooMuch);
}
