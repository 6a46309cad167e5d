import type { StatusRow } from './client-message.ts';

/** The last restore drill that passed. A node that was down has missed it, so the newest record counts. */
export const lastRestoreDrill = (rows: readonly Pick<StatusRow, 'restoreDrill'>[]): StatusRow['restoreDrill'] =>
  rows.flatMap(({ restoreDrill }) => restoreDrill ?? []).sort((a, b) => b.passedAtMs - a.passedAtMs)[0];
