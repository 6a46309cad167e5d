import type { StatusRow } from './client-message.ts';

/**
 * The last restore drill that passed. It takes the newest of all nodes' records, because a node that was down has
 * missed the report.
 */
export const lastRestoreDrill = (rows: readonly Pick<StatusRow, 'restoreDrill'>[]): StatusRow['restoreDrill'] =>
  rows.flatMap(({ restoreDrill }) => restoreDrill ?? []).sort((a, b) => b.passedAtMs - a.passedAtMs)[0];
