import { assert } from '@kimberlite/base';
import type { CreateProjection, DropProjection, KernelError, StoredRow, Where } from '@kimberlite/language';
import { projectionsPerTableMax } from '@kimberlite/language';
import { Digest, namedKey, type Plain, Prepacked } from '@kimberlite/language/packed';
import { invalidInLog } from '@kimberlite/language/rejections';
import { checkWhere } from '@kimberlite/language/validation';
import { foldingToStore } from '@kimberlite/language/values';
import { GroupRows } from '../../aggregates/group-rows.ts';
import { withPinnedPaths } from '../../conditions/json-path.ts';
import type { Draft } from '../../draft/draft.ts';
import { continueBuild, fill, noteProgress, rowsAtOnce, unlistBuild } from '../../indexes/background-build.ts';
import { changeGroup, groupGrowth, makeProjection } from '../../indexes/projection.ts';
import { tooManyProjections } from '../../rejections/reject-quota.ts';
import { projectionNotFound, tableAlreadyExists, tenantNotFound } from '../../rejections/reject-schema.ts';
import { digestEntity, part } from '../../rows/entry-hash.ts';
import { noteRedefined } from '../../schema/journal.ts';
import { rekeyingProblem } from '../../schema/rewrite.ts';
import { isUnfinished, newlyDerived, type ProjectionState } from '../../state/derived.ts';
import { projectionPlain } from '../../state/entry-digest.ts';
import type { TableState } from '../../state/state.ts';
import type { Edit } from '../../storage/collections/ordered-map.ts';

type Failure = KernelError | undefined;

const entity = new Digest();

const usedBytes = (out: Digest, projection: ProjectionState): number =>
  digestEntity(out, part.projection, projection.key, projectionPlain(projection)) + projection.groupBytes;

/**
 * Packs and unpacks the condition, which normalizes its numbers. It then equals what another replica would load from a
 * checkpoint.
 */
const asReadBack = (where: Where | undefined): Where | undefined =>
  // Conditions are plain data by definition, although their interfaces do not say so.
  where && (new Prepacked(where as Plain).value() as Where);

/** Adds a row that is older than the projection, or returns the rejection. */
function takeRow(projection: ProjectionState, table: TableState, row: StoredRow, edit: Edit): Failure {
  const growth = groupGrowth(projection, table, row);
  if (typeof growth !== 'number') return growth;
  changeGroup(projection, table, row, 1, edit);
  return undefined;
}

export function applyCreateProjection(draft: Draft, command: CreateProjection): Failure {
  const { tenantId, projection: name, where, groupBy, aggregates } = command;
  const table = draft.table(tenantId, command.table);
  if (table === undefined) return draft.missingTable(tenantId, command.table);
  const key = namedKey(tenantId, name);
  if (draft.tables.has(key) || draft.projections.has(key)) return tableAlreadyExists(tenantId, name);
  if (table.projections.length >= projectionsPerTableMax) {
    return tooManyProjections(table.name, projectionsPerTableMax);
  }
  const busy = rekeyingProblem(table);
  if (busy !== undefined) return busy;
  const derived = {
    kind: 'projection',
    key,
    tenantId,
    table: table.name,
    created: draft.position,
    ...newlyDerived,
  } as const;
  const pinned = where && draft.rules.hasRichQueries ? withPinnedPaths(table, where) : where;
  // Validate the rewritten condition now. Putting its JSON paths in brackets may have taken it past a limit, and a
  // checkpoint that holds it could then not be read.
  if (pinned !== undefined && !checkWhere(pinned).ok) return invalidInLog('where');
  const parts = { name, where: asReadBack(pinned), folding: foldingToStore(where, draft.version), groupBy, aggregates };
  const made = makeProjection(table, parts, derived, draft.version);
  if (!made.ok) return made.error;
  const projection = made.value;
  projection.edit = draft.edit;
  const rowsMax = rowsAtOnce(draft, table);
  const failure = fill(table, projection, rowsMax, (_, row) => takeRow(projection, table, row, draft.edit));
  if (failure !== undefined) return failure;
  const bytes = usedBytes(entity, projection);
  const full = draft.growthProblem(tenantId, bytes);
  if (full !== undefined) return full;
  draft.projections = draft.projections.set(key, projection, draft.edit);
  draft.digest.add(entity);
  draft.count(tenantId, bytes);
  draft.counters.changedBytes += bytes;
  draft.ownTable(table).projections = [...table.projections, key].sort();
  noteProgress(draft, projection);
  noteRedefined(draft, tenantId, table.name);
  draft.context.result = {
    groups: projection.view.rows.size,
    state: projection.filled === null ? 'ready' : 'building',
  };
  return undefined;
}

/** Adds the next rows to a projection that is being built. */
export function continueProjection(draft: Draft, found: ProjectionState, rowsMax: number): void {
  const projection = draft.ownProjection(found);
  const table = draft.table(projection.tenantId, projection.table);
  assert(table !== undefined, 'a projection has a table');
  continueBuild(draft, projection, {
    digest: (out) => usedBytes(out, projection),
    advance: () => fill(table, projection, rowsMax, (_, row) => takeRow(projection, table, row, draft.edit)),
    empty: () => {
      projection.view.rows = new GroupRows(projection.grouping, projection.created);
      projection.groupBytes = 0;
    },
  });
  if (!isUnfinished(projection)) noteRedefined(draft, projection.tenantId, projection.table);
}

export function removeProjection(draft: Draft, projection: ProjectionState): void {
  assert(draft.projections.has(projection.key), 'a projection is removed once');
  const bytes = usedBytes(entity, projection);
  draft.projections = draft.projections.delete(projection.key, draft.edit);
  draft.digest.subtract(entity);
  draft.count(projection.tenantId, -bytes);
  unlistBuild(draft, projection);
  noteRedefined(draft, projection.tenantId, projection.table);
  assert(draft.projections.get(projection.key) === undefined, 'a removed projection is gone');
}

export function applyDropProjection(draft: Draft, command: DropProjection): Failure {
  const { tenantId, projection: name } = command;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const projection = draft.projections.get(namedKey(tenantId, name));
  if (projection === undefined) return projectionNotFound(tenantId, name);
  const table = draft.table(tenantId, projection.table);
  assert(table !== undefined, 'a projection has a table');
  removeProjection(draft, projection);
  draft.ownTable(table).projections = table.projections.filter((key) => key !== projection.key);
  return undefined;
}
