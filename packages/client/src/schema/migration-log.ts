import { encodeUtf8, sha256Hasher } from '@kimberlite/base';
import type { CommandInput } from '@kimberlite/language';
import { encodeValue } from '../functions/values.ts';

// The table in which `migrate` records what it has done. Later releases read these rows, so their form must stay
// compatible.

export const logTable = '_migration_log';

export interface EntryKey {
  readonly table: string;
  /** A named step; a setting that a migration replaced; or a `version` that has migrated the table. */
  readonly kind: 'step' | 'replaced' | 'version';
  readonly name: string;
}

export interface Entry extends EntryKey {
  /**
   * `creating` means that the table is about to be created in its final form, which does not need this step. `pending`
   * means that it was created in another form after all, so the step must still run.
   */
  readonly state: 'creating' | 'pending' | 'started' | 'done';
  /**
   * For `started`, a random id from which the idempotency keys of its commands follow. For `creating`, the fingerprint
   * of the table's columns.
   */
  readonly claim: string | null;
  /**
   * The last primary key that a backfill has passed, as `encodeValue` writes it. For a rename, see `former-names.ts`.
   */
  readonly progress: string | null;
  readonly $version: number;
}

export const entryColumns = ['table', 'kind', 'name', 'state', 'claim', 'progress', '$version'];

export const createLog = (tenantId: number): CommandInput => ({
  type: 'CreateTable',
  tenantId,
  table: logTable,
  columns: { table: 'text', kind: 'text', name: 'text', state: 'text', claim: 'text?', progress: 'text?' },
  primaryKey: ['table', 'kind', 'name'],
});

export const keyOf = ({ table, kind, name }: EntryKey) => ({ table, kind, name });

export const findEntry = (log: readonly Entry[], { table, kind, name }: EntryKey): Entry | undefined =>
  log.find((entry) => entry.table === table && entry.kind === kind && entry.name === name);

/** Replaces a whole entry. With `ifVersion`, it fails if another client has written the entry since. */
export const writeEntry = (
  tenantId: number,
  key: EntryKey,
  values: Pick<Entry, 'state'> & Partial<Pick<Entry, 'claim' | 'progress'>>,
  ifVersion?: number,
): CommandInput => ({
  type: 'Upsert',
  tenantId,
  table: logTable,
  row: { ...keyOf(key), ...values },
  ...(ifVersion !== undefined && { ifVersion }),
});

export const fingerprintOf = (value: unknown): string => sha256Hasher(encodeUtf8(encodeValue(value)));
