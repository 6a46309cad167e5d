import { isInForce, releaseOfVersion, type Result } from '@kimberlite/base';
import {
  type ClientCommand,
  isCrowdedOut,
  type KernelError,
  type Outcome,
  plainCommand,
  validate,
  validateInVersion,
  withVersion1Wording,
} from '@kimberlite/kernel';
import {
  decodeCommands,
  encodeOutcomes,
  explainRejection,
  isCompact,
  isShaped,
  newestFeature,
} from '@kimberlite/wire/internal';

// Every replica rejects a command that needs a protocol version that is not in force. The stored error is the one that
// an older release gives, so that all replicas store the same bytes. Only the reply that the primary sends explains
// that an upgrade is needed.

/** Whether the version in force cannot read the form of this body. */
export const isPremature = (body: Uint8Array, version: number): boolean =>
  isCompact(body) && !isInForce(isShaped(body) ? 'shaped-calls' : 'compact-requests', version);

export function needsUpgrade(body: Uint8Array, versionInForce: number): boolean {
  const commands = decodeCommands(body);
  return commands.ok && commands.value.some((each) => !validateInVersion(each, versionInForce).ok && validate(each).ok);
}

/** The reply to admitted commands, some of which failed the validation of the version in force. */
export function explainedReply(
  admitted: readonly ClientCommand[],
  inVersion: readonly Result<unknown, KernelError>[],
  outcomes: readonly Outcome[],
  isTooMuch: boolean,
  version: number,
): Uint8Array {
  const explained = outcomes.map((outcome, i): Outcome => {
    const [command, checked] = [admitted[i], inVersion[i]];
    // A command that was not run keeps that outcome, as in the stored reply, so that the client sends it again in
    // order.
    const isNotRun = !outcome.ok && isCrowdedOut(outcome.error);
    if (command === undefined || checked?.ok !== false || isNotRun)
      return isInForce('stable-replies', version) ? outcome : withVersion1Wording(outcome);
    const { at } = checked.error;
    const path = 'path' in checked.error ? checked.error.path : '';
    const needed = newestFeature(plainCommand(command) as ClientCommand)?.version ?? version + 1;
    const { message } = explainRejection(command, checked.error, needed);
    const neededRelease = releaseOfVersion[needed] as string;
    return {
      ok: false,
      position: outcome.position,
      error: {
        code: 'InvalidCommand',
        message,
        retryable: false,
        path,
        neededRelease,
        ...(at !== undefined && { at }),
      },
    };
  });
  return encodeOutcomes(explained, isTooMuch);
}
