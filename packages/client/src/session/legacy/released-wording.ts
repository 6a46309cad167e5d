import type { features } from '@kimberlite/base';

// Released nodes give these facts only in a message. Their wording can no longer change, so matching it is safe.
// Nothing else in the SDK may decide by a node's message.

const codedRefusalsVersion: (typeof features)['coded-refusals'] = 4;

/** The index of the command for which a node refused a batch. */
export function refusedCommand(message: string, nodeVersion: number): number | undefined {
  const found = nodeVersion >= codedRefusalsVersion ? null : /\bcommand (\d+): /.exec(message);
  return found === null ? undefined : Number(found[1]) - 1;
}

/** Whether a primary has the command's feature, but other nodes lack it. */
export const awaitsUpgrade = (message: string, nodeVersion: number): boolean =>
  nodeVersion < codedRefusalsVersion && message.includes(' needs protocol version ');

/**
 * Whether protocol version 1 rejected a column or its value. Every release has this wording, because that version
 * hashes it.
 */
export const isVersion1ColumnProblem = (message: string): boolean =>
  /^table "[^"]+" has no column |^column "[^"]+" of table "[^"]+" takes a 64-bit integer /.test(message);
