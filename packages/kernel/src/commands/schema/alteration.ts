import { assert } from '@kimberlite/base';
import { alterationBytesPerRow, type AlterTable, type KernelError, schemaBytesMax } from '@kimberlite/language';
import { Digest, namedKey, type RowView } from '@kimberlite/language/packed';
import { canonicalJson, toJson } from '@kimberlite/language/values';
import type { Draft } from '../../draft/draft.ts';
import { alterationBuild, fill, listBuild, rowsAtOnce, unlistBuild } from '../../indexes/background-build.ts';
import { alterationProblem, type Violation } from '../../rejections/build-problem.ts';
import { existingRowViolation } from '../../rejections/reject-constraint.ts';
import { rowTooLarge } from '../../rejections/reject-row.ts';
import { digestEntity, part } from '../../rows/entry-hash.ts';
import { shownKeyOf } from '../../rows/shown-key.ts';
import { noteRedefined } from '../../schema/journal.ts';
import { linkedTable } from '../../schema/relations.ts';
import { replacedAfter } from '../../schema/replaced-settings.ts';
import {
  beginCopies,
  changeCopies,
  copiedBytes,
  copyProblem,
  makeAlteration,
  ownAlteration,
  rekeyedIndexes,
} from '../../schema/rewrite.ts';
import { isUnfinished } from '../../state/derived.ts';
import { constraintsKey, constraintsPlain, tablePlain } from '../../state/entry-digest.ts';
import type { Alteration, AlterationFailure } from '../../state/schema-records.ts';
import type { TableState } from '../../state/state.ts';
import { alteredViolation, referenceViolation } from '../rows/enforce.ts';
import { referenceIndexes, relink } from './links.ts';

// Gives a table another schema. If its rows must be checked or rewritten, a scan does that in slices, as an index build
// does. Meanwhile writes must fit both schemas, so a row stays valid once the scan has passed it.

type Failure = KernelError | undefined;

const entity = new Digest();

/** Adds the table's constraints and alteration to the state's hash and bytes, or removes them. */
export function countConstraints(draft: Draft, table: TableState, by: 1 | -1): void {
  const plain = constraintsPlain(table);
  if (plain === undefined) return;
  const bytes = digestEntity(entity, part.table, constraintsKey(table), plain);
  draft.digest[by > 0 ? 'add' : 'subtract'](entity);
  draft.count(table.tenantId, by * bytes);
}

/** The bytes of the two entries that hold a table's schema. */
function schemaBytes(table: TableState): readonly [columns: number, constraints: number] {
  const constraints = constraintsPlain(table);
  return [
    digestEntity(entity, part.table, table.key, tablePlain(table)),
    constraints === undefined ? 0 : digestEntity(entity, part.table, constraintsKey(table), constraints),
  ];
}

function sizeProblem(draft: Draft, table: TableState, altered: TableState): Failure {
  const [before, after] = [schemaBytes(table), schemaBytes(altered)];
  const tooLarge = after.find((bytes, i) => bytes > (before[i] as number) && bytes > schemaBytesMax);
  if (tooLarge !== undefined) return rowTooLarge(table, 'schema', tooLarge, schemaBytesMax);
  return draft.growthProblem(table.tenantId, after[0] + after[1] - before[0] - before[1]);
}

/** Puts a table in the place of its earlier version. The caller accounts for any change of its rows. */
function replaceTable(draft: Draft, table: TableState, altered: TableState): Failure {
  assert(altered.key === table.key && altered.created === table.created, 'an altered table keeps its identity');
  for (const [each, by] of [
    [table, -1],
    [altered, 1],
  ] as const) {
    draft.count(table.tenantId, by * digestEntity(entity, part.table, table.key, tablePlain(each)));
    draft.digest[by > 0 ? 'add' : 'subtract'](entity);
    countConstraints(draft, each, by);
  }
  if (table.alteration !== null) unlistBuild(draft, alterationBuild(table, table.alteration));
  if (altered.alteration !== null) listBuild(draft, alterationBuild(table, altered.alteration));
  draft.tables = draft.tables.set(
    table.key,
    { ...altered, edit: draft.edit, digest: altered.digest.copy() },
    draft.edit,
  );
  draft.forget();
  noteRedefined(draft, table.tenantId, table.name);
  return relink(draft, table);
}

const replacedBy = ({ rules, position }: Draft, table: TableState, next: TableState): TableState['replaced'] =>
  rules.remembersDefinitions ? replacedAfter(table, next, position) : table.replaced;

/** Whether existing rows could violate the new columns and references, or must be stored differently. */
function needsScan(draft: Draft, table: TableState, alteration: Alteration): boolean {
  const { target, added, convertsRows, rekeyed } = alteration;
  const isStricter = table.columns.some((before, place) => {
    const { required, values } = target.columns[place] ?? before;
    const allowed = new Set(values);
    return (required && !before.required) || (values && !before.values?.every((value) => allowed.has(value)));
  });
  return isStricter || convertsRows || added.length > 0 || rekeyedIndexes(draft, table, rekeyed).length > 0;
}

/**
 * Changes the schema, at once or by starting a background scan of the rows. `altered` is the table with the new schema.
 */
export function alterSchema(
  draft: Draft,
  table: TableState,
  altered: TableState,
  { addChecks, purge = false }: AlterTable,
): Failure {
  assert(table.alteration === null, 'a table has one alteration at a time');
  assert(altered.columns.length >= table.columns.length, 'a dropped column keeps its place');
  const tooLarge = sizeProblem(draft, table, altered);
  if (tooLarge !== undefined) return tooLarge;
  const alteration = makeAlteration(table, altered, draft.position, purge);
  if (addChecks === undefined && !needsScan(draft, table, alteration))
    return replaceTable(draft, table, { ...altered, replaced: replacedBy(draft, table, altered) });
  return draft.atomically(() => {
    const failure = replaceTable(draft, table, { ...table, alteration });
    const started = linkedTable(draft, table.key);
    if (failure !== undefined || started.indexes.some((key) => isUnfinished(draft.indexOf(key)))) return failure;
    return scan(draft, started, rowsAtOnce(draft, started));
  }, null);
}

function rowViolation(
  draft: Draft,
  table: TableState,
  key: string,
  row: RowView,
  tested: { bytes: number },
): Violation | undefined {
  let violation = alteredViolation(table, key, row, tested);
  for (const reference of table.alteration?.added ?? []) violation ??= referenceViolation(draft, table, reference, row);
  return violation;
}

/** Tests and copies the next rows, and ends the alteration after the last one. */
function scan(draft: Draft, table: TableState, rowsMax: number): Failure {
  const own = draft.ownTable(table);
  countConstraints(draft, own, -1);
  const alteration = ownAlteration(draft, own);
  if (alteration.filled === '' && rowsMax > 0) beginCopies(draft, own);
  const tested = { bytes: 0 };
  const progress: { filled: string | null; created: number } = { filled: alteration.filled, created: draft.position };
  const take = (key: string, row: RowView): Failure => {
    const violation = rowViolation(draft, own, key, row, tested);
    if (violation !== undefined) return existingRowViolation(own, shownKeyOf(own, row), violation);
    if (alteration.rekeyed.length === 0) return undefined;
    const problem = copyProblem(own, alteration, key, row);
    if (problem !== undefined) return problem;
    const bytes = changeCopies(draft, own, key, row, 1);
    const full = draft.growthProblem(own.tenantId, bytes);
    draft.count(own.tenantId, bytes);
    draft.counters.changedBytes += bytes;
    tested.bytes += bytes;
    return full;
  };
  const failure = fill(own, progress, rowsMax, take, () => tested.bytes > rowsMax * alterationBytesPerRow);
  alteration.filled = progress.filled ?? alteration.filled;
  countConstraints(draft, own, 1);
  if (failure === undefined && progress.filled === null) finish(draft, own, alteration);
  return failure;
}

function finish(draft: Draft, table: TableState, { target, convertsRows, indexes }: Alteration): void {
  const { columns, places, defaults, omitted, packings, generated, references, checks, rules } = target;
  const schema = {
    columns,
    places,
    defaults,
    omitted,
    packings,
    generated,
    references,
    checks,
    rules,
    alteration: null,
  };
  const { rows, rowBytes, digest } = convertsRows ? target : table;
  assert(rows.size === table.rows.size, 'a finished copy has every row');
  if (convertsRows) {
    draft.digest.subtract(table.digest);
    draft.digest.add(digest);
    draft.count(table.tenantId, -table.rowBytes);
  }
  for (const [key, copy] of indexes) {
    const index = draft.ownIndex(draft.indexOf(key));
    draft.count(table.tenantId, -index.entryBytes);
    index.entries = copy.entries;
    index.entryBytes = copy.entryBytes;
  }
  const replaced = replacedBy(draft, table, target);
  const failure = replaceTable(draft, table, { ...table, ...schema, replaced, rows, rowBytes, digest });
  assert(failure === undefined, 'the end of an alteration adds no index');
}

function abandon(draft: Draft, table: TableState, failure: Omit<AlterationFailure, 'position'>): void {
  assert(table.alteration !== null, 'only an alteration in progress is abandoned');
  const lastFailure = { position: table.alteration.created, ...failure };
  draft.count(table.tenantId, -copiedBytes(table));
  const problem = replaceTable(draft, table, { ...table, alteration: null, lastFailure });
  assert(problem === undefined, 'the end of an alteration adds no index');
}

/** Scans the next rows. If one is rejected, the table keeps its schema and records the problem. */
export function continueAlteration(draft: Draft, key: string, rowsMax: number): void {
  const table = linkedTable(draft, key);
  for (const name of table.alteration?.filled === '' ? referenceIndexes(table).keys() : []) {
    const { problem } = draft.indexOf(namedKey(table.tenantId, name));
    if (problem !== null) return abandon(draft, table, { code: 'StateTransitionFailed', problem, key: null });
  }
  const error = scan(draft, table, rowsMax);
  if (error === undefined) return;
  const shown = 'key' in error && error.key !== undefined ? canonicalJson(toJson(error.key)) : null;
  abandon(draft, linkedTable(draft, key), { code: error.code, problem: alterationProblem(error), key: shown });
}

/** Removes the constraints and the alteration of a table that is being dropped. */
export function forgetConstraints(draft: Draft, table: TableState): void {
  countConstraints(draft, table, -1);
  draft.count(table.tenantId, -copiedBytes(table));
  if (table.alteration !== null) unlistBuild(draft, alterationBuild(table, table.alteration));
}
