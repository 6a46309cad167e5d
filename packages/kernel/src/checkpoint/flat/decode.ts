import { assert, bytesEqual, isHex128, isNatural } from '@kimberlite/base';
import { type Column, idempotencyIdBytesMax, type Outcome, workRowsMax } from '@kimberlite/language';
import type { PackedReader, Plain } from '@kimberlite/language/packed';
import { Digest, intOfKey, isSameHash, namedKey, pack, tags, tenantKey, utf8Key } from '@kimberlite/language/packed';
import { checkDefinition, checkMembers, checkPrimaryKey, checkTitle, isName } from '@kimberlite/language/validation';
import { isRecord, readFolding } from '@kimberlite/language/values';
import { countWindow } from '../../draft/idempotency.ts';
import { readMove } from '../../draft/move-record.ts';
import { ChangeLogReader } from '../../history/change-codec.ts';
import { type ChangeLog, changeLogPlain, historyBytes } from '../../history/change-log.ts';
import { alterationBuild, listBuild, noteProgress, noteRuns } from '../../indexes/background-build.ts';
import { makeProjection } from '../../indexes/projection.ts';
import { isDropped } from '../../rows/columns.ts';
import { readColumns } from '../../rows/decode-columns.ts';
import { columnsHash, digestEntity, type Part, part } from '../../rows/entry-hash.ts';
import { clusterColumns, internalColumns, isInternalTable } from '../../rows/internal-tables.ts';
import { isUnfinishedCopy } from '../../schema/move-tables.ts';
import { referenceIndexName } from '../../schema/relations.ts';
import { newTable } from '../../schema/schema.ts';
import { type ProjectionState, readProgress } from '../../state/derived.ts';
import { constraintsKey, indexPlain, projectionPlain, tablePlain, tenantPlain } from '../../state/entry-digest.ts';
import { addOutcome, emptyWindow } from '../../state/idempotency-window.ts';
import { readLineage } from '../../state/lineage.ts';
import { buildOutcome, decodeOutcome, type OutcomeView } from '../../state/outcome-record.ts';
import { readRestored } from '../../state/position-gaps.ts';
import { readRevocation } from '../../state/revocations.ts';
import { type IndexState, makeTenant, type Pause, type Rate, type TableState } from '../../state/state.ts';
import type { OrderedMap } from '../../storage/collections/ordered-map.ts';
import { emptyEntries } from '../../storage/pages/entry-map.ts';
import { readConstraints } from './decode-constraints.ts';
import { readRow } from './decode-row.ts';
import { type PartialState, malformed } from './partial-state.ts';

// The inverse of `encode`, record by record. The bytes come from a disk or another replica, so everything is checked,
// nothing throws, and accepted input encodes to the same bytes again. Each record also updates what the encoding omits
// (index entries, counts, sums), so no work is left for the end.

type Members = Readonly<Record<string, Plain | undefined>>;

const one = new Digest();

/**
 * Decoding a record other than a row counts as this many entries of work, because it uses the slower generic decoder.
 */
const entriesOfEntity = 4;

const isWhole = (value: Plain | undefined): value is number => isNatural(value);
const isList = (value: Plain | undefined): value is readonly Plain[] => Array.isArray(value);

function members(value: Plain, names: readonly string[]): Members | undefined {
  if (!isRecord(value)) return undefined;
  const keys = Object.keys(value);
  return keys.length === names.length && names.every((name) => Object.hasOwn(value, name))
    ? (value as Members)
    : undefined;
}

/** Counts and hashes an entity. */
function admit(into: PartialState, which: Part, key: string, value: Plain, tenantId: number): void {
  const bytes = digestEntity(one, which, key, value);
  into.digest.add(one);
  into.usedBytes += bytes;
  const tenant = tenantId === 0 ? undefined : into.tenants.get(tenantKey(tenantId));
  assert(tenantId === 0 || tenant !== undefined, 'a tenant is decoded before its contents');
  if (tenant !== undefined) tenant.usedBytes += bytes;
}

function readHeader(into: PartialState, key: string, value: Plain): boolean {
  const given = ['accounting', 'restored', 'buildTurn'].filter((name) => isRecord(value) && Object.hasOwn(value, name));
  const header = members(value, ['position', 'op', 'timestamp', 'budgetBytes', ...given]);
  if (header === undefined || key !== '') return false;
  const { position, op, timestamp, budgetBytes } = header;
  if (!isWhole(position) || !isWhole(op) || !isWhole(timestamp)) return false;
  const accounting = given.includes('accounting') ? 2 : 1;
  if (!isWhole(budgetBytes) || (accounting > 1 && header['accounting'] !== accounting)) return false;
  const restored = Object.hasOwn(header, 'restored') ? readRestored(header['restored'], position) : null;
  if (restored === undefined) return false;
  Object.assign(into, { position, op, timestamp, budgetBytes, accounting, restored });
  return !given.includes('buildTurn') || readBuildTurn(into, header['buildTurn']);
}

function readBuildTurn(into: PartialState, value: Plain | undefined): boolean {
  const [tenantId, dueRows] = isList(value) && value.length === 2 ? value : [];
  if (!isWhole(tenantId) || !isWhole(dueRows) || dueRows > workRowsMax) return false;
  into.buildTurns = { ...into.buildTurns, tenantId, dueRows };
  return tenantId > 0 || dueRows > 0;
}

function readRate(value: Plain | undefined): Rate | undefined {
  if (!isList(value) || value.length !== 4) return undefined;
  const [commandsPerSecond, second, commands, alertedSecond] = value;
  if (!isWhole(commandsPerSecond) || commandsPerSecond === 0 || !isWhole(second)) return undefined;
  return isWhole(commands) && isWhole(alertedSecond)
    ? { commandsPerSecond, second, commands, alertedSecond }
    : undefined;
}

function readPause(value: Plain | undefined): Pause | undefined {
  if (!isList(value) || value.length !== 2) return undefined;
  const [allUntil, timersUntil] = value;
  return isWhole(allUntil) && isWhole(timersUntil) ? { allUntil, timersUntil } : undefined;
}

/** Null if the value is absent, and undefined if it is invalid. */
const readOptional = (value: Plain | undefined): number | null | undefined =>
  value === undefined ? null : isWhole(value) ? value : undefined;

const dueWorkMembers = ['heldAt', 'failedTimers', 'retryingTimers'] as const;

function readTenant(into: PartialState, key: string, value: Plain): boolean {
  if (!isRecord(value)) return false;
  // These members are encoded only if they are set.
  const given = ['quotaRows', 'quotaTables', 'idempotencyWindow', 'rate', 'pause', 'lineage', ...dueWorkMembers].filter(
    (name) => Object.hasOwn(value, name),
  );
  if (value['frozen'] === true) given.push('frozen');
  const tenant = members(value, ['name', 'quotaBytes', 'created', ...given]);
  if (tenant === undefined || key.length !== 8) return false;
  const { name, quotaBytes, created } = tenant;
  const tenantId = intOfKey(key);
  if (!isWhole(tenantId) || tenantId === 0 || !checkTitle(name, '').ok || typeof name !== 'string') return false;
  if (!isWhole(created) || !(quotaBytes === null || isWhole(quotaBytes))) return false;
  const quotaRows = readOptional(tenant['quotaRows']);
  const quotaTables = readOptional(tenant['quotaTables']);
  const idempotencyWindow = readOptional(tenant['idempotencyWindow']);
  if (idempotencyWindow === undefined || idempotencyWindow === 0) return false;
  const rate = given.includes('rate') ? readRate(tenant['rate']) : null;
  const pause = given.includes('pause') ? readPause(tenant['pause']) : null;
  if (quotaRows === undefined || quotaTables === undefined || rate === undefined || pause === undefined) return false;
  const lineage = given.includes('lineage') ? readLineage(tenant['lineage']) : null;
  if (lineage === undefined) return false;
  const read = makeTenant(
    { tenantId, name, quotaBytes, quotaRows, quotaTables, idempotencyWindow, rate, pause, lineage, created },
    into.edit,
  );
  read.isFrozen = given.includes('frozen');
  for (const member of dueWorkMembers) {
    const stored = readOptional(tenant[member]);
    if (stored === undefined || (stored === 0 && member !== 'heldAt')) return false;
    if (stored !== null) read[member] = stored;
  }
  into.tenants = into.tenants.set(key, read, into.edit);
  admit(into, part.tenant, key, tenantPlain(read), 0);
  return true;
}

function readPlaces(value: Plain | undefined, count: number): readonly number[] | undefined {
  if (!isList(value) || value.length === 0) return undefined;
  const places: number[] = [];
  for (const place of value) {
    if (!isWhole(place) || place >= count || places.includes(place)) return undefined;
    places.push(place);
  }
  return places;
}

function readTable(into: PartialState, key: string, value: Plain): boolean {
  const given = isRecord(value) && Object.hasOwn(value, 'lastId') ? ['lastId'] : [];
  const table = members(value, ['tenantId', 'name', 'columns', 'key', 'created', ...given]);
  if (table === undefined) return false;
  const { tenantId, name, created } = table;
  if (!isWhole(tenantId) || !isWhole(created)) return false;
  if (typeof name !== 'string' || !(tenantId === 0 ? clusterColumns(name) : isInternalTable(name) || isName(name)))
    return false;
  const tenant = into.tenants.get(tenantKey(tenantId));
  const columns = readColumns(table['columns']);
  if ((tenant === undefined && tenantId !== 0) || columns === undefined || key !== namedKey(tenantId, name))
    return false;
  const fixed = tenantId === 0 ? clusterColumns(name) : internalColumns.get(name);
  if (fixed !== undefined && !isSameHash(columnsHash(columns), columnsHash(fixed))) return false;
  const keyPlaces = readPlaces(table['key'], columns.length);
  if (keyPlaces === undefined) return false;
  const keyNames = keyPlaces.map((place) => (columns[place] as Column).name);
  if (!checkPrimaryKey(columns, keyNames).ok) return false;
  const lastId = readOptional(table['lastId']);
  if (lastId === undefined || (lastId !== null) !== columns.some(({ generated }) => generated === 'id')) return false;
  const read = newTable({ tenantId, name, columns, keyPlaces, created, lastId });
  read.edit = into.edit;
  into.tables = into.tables.set(key, read, into.edit);
  if (tenant !== undefined && fixed === undefined) tenant.tables += 1;
  admit(into, part.table, key, tablePlain(read), tenantId);
  return true;
}

function readTableConstraints(into: PartialState, key: string, value: Plain): boolean {
  const bare = into.tables.get(key.slice(0, -1));
  const table = bare && key === constraintsKey(bare) ? readConstraints(bare, value) : undefined;
  if (table === undefined) return false;
  into.tables = into.tables.set(table.key, table, into.edit);
  into.constrained.push(table);
  if (table.alteration !== null) listBuild(into, alterationBuild(table, table.alteration));
  admit(into, part.table, key, value, table.tenantId);
  return true;
}

function readRuns(value: unknown): IndexState['runs'] {
  const [merged, bytes, ...after]: readonly Plain[] = Array.isArray(value) ? value : [];
  if ((merged !== null && typeof merged !== 'string') || !isWhole(bytes)) return null;
  if (after.length === 0 || !after.every((key) => typeof key === 'string')) return null;
  return { after, maps: after.map(emptyEntries), merged, bytes, unmerged: 0 };
}

function readIndex(into: PartialState, key: string, value: Plain): boolean {
  const progress = readProgress(value);
  const ignoreCase = isRecord(value) && value['ignoreCase'] === true;
  const folding = ignoreCase ? readFolding(value) : undefined;
  const given = [...Object.keys(progress), ...(ignoreCase ? ['ignoreCase'] : []), ...(folding ? ['folding'] : [])];
  const search = isRecord(value) && value['search'] === true;
  if (search) given.push('search');
  const runs = isRecord(value) && progress.filled !== undefined && !progress.problem ? readRuns(value['runs']) : null;
  if (runs !== null) given.push('runs');
  const index = members(value, ['tenantId', 'name', 'table', 'places', 'unique', 'created', ...given]);
  if (index === undefined) return false;
  const { tenantId, name, table: tableName, unique, created } = index;
  if (!isWhole(tenantId) || typeof name !== 'string' || !isName(tableName)) return false;
  if (typeof unique !== 'boolean' || !isWhole(created) || key !== namedKey(tenantId, name)) return false;
  const table = into.tables.get(namedKey(tenantId, tableName));
  const places = table === undefined ? undefined : readPlaces(index['places'], table.columns.length);
  const isOrdered = (place: number): boolean => {
    const column = table?.columns[place];
    return column !== undefined && (search ? column.type === 'text' : column.type !== 'json') && !isDropped(column);
  };
  if (table === undefined || places?.every(isOrdered) !== true) return false;
  if (!isName(name) && name !== referenceIndexName(table, places)) return false;
  const read: IndexState = {
    edit: into.edit,
    kind: 'index',
    key,
    tenantId,
    name,
    table: tableName,
    places,
    unique,
    ignoreCase,
    folding,
    search,
    created,
    filled: progress.filled ?? null,
    problem: progress.problem ?? null,
    entries: emptyEntries(),
    runs,
    entryBytes: 0,
  };
  into.indexes = into.indexes.set(key, read, into.edit);
  table.indexes = [...table.indexes, key];
  noteProgress(into, read);
  noteRuns(into, key, runs);
  admit(into, part.index, key, indexPlain(read), tenantId);
  return true;
}

function readNewProjection(into: PartialState, key: string, value: Plain): boolean {
  const read = readProjection(into.tables, key, value);
  const table = read && into.tables.get(namedKey(read.tenantId, read.table));
  if (read === undefined || table === undefined) return false;
  read.edit = into.edit;
  into.projections = into.projections.set(key, read, into.edit);
  table.projections = [...table.projections, key];
  noteProgress(into, read);
  admit(into, part.projection, key, projectionPlain(read), read.tenantId);
  return true;
}

export function readVersion1Outcome(tenantId: number, position: number, value: Plain): OutcomeView | undefined {
  const parts = members(value, ['idempotencyId', 'timestamp', 'commandHash', 'outcome']);
  if (parts === undefined) return undefined;
  const { idempotencyId, timestamp, commandHash, outcome } = parts;
  if (typeof idempotencyId !== 'string' || !isHex128(commandHash) || !isWhole(timestamp)) return undefined;
  const idKey = utf8Key(idempotencyId);
  if (idKey.length > idempotencyIdBytesMax || !isRecord(outcome) || typeof outcome['ok'] !== 'boolean')
    return undefined;
  // The cast is safe, because only the kernel writes outcomes, and the one field that is read without a check, `ok`,
  // was checked above.
  const stored = outcome as unknown as Outcome;
  return buildOutcome(
    tenantId,
    { idKey, position, timestamp, commandHash: Digest.fromHex(commandHash), outcome: stored },
    true,
  );
}

function readOutcome(into: PartialState, key: string, reader: PackedReader, end: number): boolean {
  const tenantId = intOfKey(key);
  const position = intOfKey(key.slice(8));
  if (key.length !== 16 || !isWhole(tenantId) || !isWhole(position) || position < 1 || position > into.position)
    return false;
  const windowKey = tenantKey(tenantId);
  if (tenantId !== 0 && !into.tenants.has(windowKey)) return false;
  const from = reader.at;
  const isCompact = into.accounting > 1 && reader.u8() === tags.bytes && reader.u32() + reader.at === end;
  if (!isCompact) reader.at = from;
  const outcome = isCompact
    ? decodeOutcome(tenantId, position, reader, end)
    : readVersion1Outcome(tenantId, position, reader.plain());
  // An outcome cannot be newer than the state, except in a tenant that is still arriving: its timestamps come from the
  // source cluster's clock.
  if (outcome === undefined || (outcome.timestamp > into.timestamp && !isUnfinishedCopy(into, tenantId))) return false;
  const window = into.idempotency.get(windowKey) ?? emptyWindow(tenantId, into.edit);
  const { idKey } = outcome;
  if (window.ids.has(idKey)) return false;
  if (window.ids.size === 0) into.idempotency = into.idempotency.set(windowKey, window, into.edit);
  countWindow(into, window, -1);
  addOutcome(window, outcome, idKey, into.edit);
  countWindow(into, window, 1);
  return true;
}

/** Adds and hashes a change log. Returns false if it does not fit the state. */
export function admitChangeLog(into: PartialState, key: string, log: ChangeLog): boolean {
  into.changes = into.changes.set(key, log, into.edit);
  digestEntity(one, part.changes, key, changeLogPlain(log));
  into.digest.add(one);
  into.digest.add(log.link);
  return log.floor <= into.position;
}

function readChangeLog(into: PartialState, key: string, value: Plain): boolean {
  into.reading = into.tenants.has(key) ? ChangeLogReader.begin(intOfKey(key), value, into.edit) : undefined;
  return into.reading !== undefined && admitChangeLog(into, key, into.reading.log);
}

function readChange(into: PartialState, key: string, reader: PackedReader): boolean {
  const { reading, accounting } = into;
  if (reading === undefined || reading.log.tenantId !== intOfKey(key)) return false;
  const { log } = reading;
  into.changeBytes -= historyBytes(log, accounting);
  into.digest.subtract(log.link);
  const isRead = reading.read(key.slice(8), reader);
  into.digest.add(log.link);
  into.changeBytes += historyBytes(log, accounting);
  return isRead;
}

/** Checks, counts and hashes an entity, and adds it without its content. Returns false if it is invalid. */
export function readEntity(into: PartialState, which: number, key: string, value: Plain): boolean {
  switch (which) {
    case part.header:
      return readHeader(into, key, value);
    case part.tenant:
      return readTenant(into, key, value);
    case part.table:
      return key.endsWith('\u0000') ? readTable(into, key, value) : readTableConstraints(into, key, value);
    case part.index:
      return readIndex(into, key, value);
    case part.projection:
      return readNewProjection(into, key, value);
    case part.changes:
      return readChangeLog(into, key, value);
    case part.move:
      return readMove(into, key, value);
    case part.revocation:
      return readRevocation(into, key, value);
    default:
      return false;
  }
}

/** Reads an entry that is not a row. */
function readKeyed(into: PartialState, which: number, reader: PackedReader): string | undefined {
  const key = reader.byteString();
  const end = reader.u32() + reader.at;
  if (into.lastKey !== undefined && key <= into.lastKey) return 'is out of order';
  into.lastKey = key;
  let read: boolean;
  if (which === part.outcome) read = readOutcome(into, key, reader, end);
  else if (which === part.changes && key.length !== 8) read = readChange(into, key, reader);
  else read = readEntity(into, which, key, reader.plain());
  into.entries += entriesOfEntity;
  return read && !reader.failed && reader.at === end ? undefined : malformed;
}

/** Reads one record, which must be complete in the reader. Returns its problem, if any; `into` is then unusable. */
export function readRecord(into: PartialState, reader: PackedReader): string | undefined {
  const which = reader.u8();
  const { lastPart } = into;
  if (lastPart < 0 ? which !== part.header : which < lastPart) return 'is out of order';
  if (which > lastPart) into.lastKey = undefined;
  into.lastPart = which;
  return which === part.row ? readRow(into, reader) : readKeyed(into, which, reader);
}

const projectionMembers = [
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
function readProjection(tables: OrderedMap<TableState>, key: string, value: Plain): ProjectionState | undefined {
  if (!isRecord(value) || !checkMembers(value, '', projectionMembers).ok) return undefined;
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
