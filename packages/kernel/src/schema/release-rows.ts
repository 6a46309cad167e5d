import { keyPart, namedKey } from '@kimberlite/language/packed';
import { releaseColumns, releasesTable } from '../rows/internal-tables.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { newTable } from './schema.ts';

type Tables = Pick<KernelState, 'tables'>;

const tableKey = namedKey(0, releasesTable);

export const releaseRowKey = (name: string): string => keyPart('text', false, name);

/**
 * The `$releases` table, or undefined before the first deploy. Each op that writes to it creates a new object, so
 * callers can detect changes by identity.
 */
export const findReleaseRows = ({ tables }: Tables): TableState | undefined => tables.get(tableKey);

/** `$releases`, or a new empty table in its place. */
export const releaseRows = (state: Tables): TableState =>
  findReleaseRows(state) ??
  newTable({ tenantId: 0, name: releasesTable, columns: releaseColumns, keyPlaces: [0], created: 0 });

/** A copy of a row's data. It may throw `SegmentUnavailable`. */
export function readReleaseRow(state: Tables, name: string): Uint8Array | undefined {
  const data = findReleaseRows(state)?.rows.get(releaseRowKey(name))?.cells[1];
  return data instanceof Uint8Array ? new Uint8Array(data) : undefined;
}
