import { type Column, type KernelState, namedKey } from '../../src/index.ts';
import { isDropped } from '../../src/rows/columns.ts';
import type { TableState } from '../../src/state/state.ts';

// One tenant with at most two tables. There are few column names, so a dropped name is soon reused.

export const tenantId = 1;
export const tableNames = ['a', 'b'] as const;

export const findTable = (state: KernelState, name: string): TableState | undefined =>
  state.tables.get(namedKey(tenantId, name));

export const columnsOf = ({ columns }: TableState): readonly Column[] => columns.filter((each) => !isDropped(each));

export const keyColumnsOf = ({ columns, keyPlaces }: TableState): readonly Column[] =>
  keyPlaces.map((place) => columns[place] as Column);

/** Rows are neither sorted nor grouped by json. */
export const withOrder = (columns: readonly Column[]): readonly Column[] =>
  columns.filter(({ type }) => type !== 'json');

export const namesOf = (columns: readonly Column[]): readonly string[] => columns.map(({ name }) => name);
