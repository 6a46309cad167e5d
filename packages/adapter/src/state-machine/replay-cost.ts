import type { Outcome } from '@kimberlite/kernel';

/**
 * Microseconds to apply a request, each of its commands, a byte of its body, a byte of changed state, and a unit of the
 * kernel's work. A rejection takes longer than a success, because its reply is larger. The times were measured on a
 * 2 GHz core with the data in memory. They decide at which ops replicas take checkpoints, so changing one needs a
 * protocol version.
 */
const us = { request: 10, success: 3, rejection: 8, bodyByte: 1 / 64, changedByte: 1 / 32, work: 1 / 4 } as const;

interface Done {
  readonly outcomes: readonly Outcome[];
  readonly changedBytes: number;
  readonly work: number;
}

/** About how long a replica takes to apply a request again. */
export function replayUsOf(bodyBytes: number, { outcomes, changedBytes, work }: Done): number {
  let total = us.request + bodyBytes * us.bodyByte + changedBytes * us.changedByte + work * us.work;
  for (const outcome of outcomes) total += outcome.ok ? us.success : us.rejection;
  return Math.ceil(total);
}
