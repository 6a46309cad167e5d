import { bytesEqual, isNatural } from '@kimberlite/base';
import { namedKey, pack, type Plain } from '@kimberlite/language/packed';
import { checkDefinition, checkMembers, isName } from '@kimberlite/language/validation';
import { isRecord, readFolding } from '@kimberlite/language/values';
import { makeProjection } from '../../indexes/projection.ts';
import { type ProjectionState, readProgress } from '../../state/derived.ts';
import { projectionPlain } from '../../state/entry-digest.ts';
import type { TableState } from '../../state/state.ts';
import type { OrderedMap } from '../../storage/collections/ordered-map.ts';

const members = [
  'tenantId',
  'name',
  'table',
  'where',
  'folding',
  'groupBy',
  'aggregates',
  'created',
  'filled',
  'problem',
];

/** Rebuilds a projection without its groups. Undefined if it is invalid. */
export function readProjection(tables: OrderedMap<TableState>, key: string, value: Plain): ProjectionState | undefined {
  if (!isRecord(value) || !checkMembers(value, '', members).ok) return undefined;
  const { tenantId, name, table: tableName, created } = value;
  if (!isNatural(tenantId) || !isName(name) || !isName(tableName) || !isNatural(created)) return undefined;
  const table = tables.get(namedKey(tenantId, tableName));
  const definition = checkDefinition(value);
  if (table === undefined || !definition.ok || key !== namedKey(tenantId, name) || tables.has(key)) return undefined;
  const { filled = null, problem = null } = readProgress(value);
  const { where, groupBy, aggregates } = definition.value;
  const derived = { kind: 'projection', key, tenantId, table: tableName, created, filled, problem } as const;
  const made = makeProjection(table, { name, where, folding: readFolding(value), groupBy, aggregates }, derived);
  // Accept only the canonical encoding, because equal states must have equal bytes.
  return made.ok && bytesEqual(pack(projectionPlain(made.value)), pack(value)) ? made.value : undefined;
}
