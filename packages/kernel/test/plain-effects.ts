import type { Effect, StoredRow } from '../src/index.ts';

export const plainRow = (row: StoredRow | null) =>
  row && { version: row.version, expiresAt: row.expiresAt, cells: row.cells };

/** A change reads its key and rows through getters, which a comparison would skip. */
export const plainEffect = (effect: Effect): object =>
  effect.type === 'WriteToLog'
    ? { ...effect, key: effect.key, before: plainRow(effect.before), after: plainRow(effect.after) }
    : effect;
