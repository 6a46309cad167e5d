import { ok, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { AlterTable, ColumnChange } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { columnsMax, constraintsPerTableMax } from '../limits/limits.ts';
import { checkColumns, strayId } from './validate-schema.ts';
import { columnTypes, isColumnType } from '../values/column-types.ts';
import { checkAllowedValues, checkChecks, checkNamed, checkReferences } from './validate-constraints.ts';
import { checkMembers, checkName, checkNames, checkValue, invalid, type Unknowns } from './validate-value.ts';
import type { Column } from '../values/value.ts';

type Alterations = Omit<AlterTable, 'type' | 'tenantId' | 'table' | 'idempotencyId'>;

/** Existing rows are not rewritten, so each new column must be nullable or have a default. */
function checkAdd(value: unknown, version: number): Result<readonly Column[], KernelError> {
  const columns = checkColumns(value, 'add', version);
  if (!columns.ok) return columns;
  const bare = columns.value.find((column) => !column.nullable && column.default === undefined);
  if (bare === undefined) return columns;
  const path = `add.${bare.name}`;
  return bare.generated === 'id' ? strayId(path) : invalid(path, ['addedColumn']);
}

function checkRename(value: unknown): Result<Readonly<Record<string, string>>, KernelError> {
  if (!isRecord(value)) return invalid('rename', ['rename', value]);
  const names: Record<string, string> = {};
  const entries = Object.entries(value);
  if (entries.length === 0 || entries.length > columnsMax) return invalid('rename', ['renameCount', columnsMax]);
  for (const [from, to] of entries) {
    const old = checkName(from, 'rename');
    if (!old.ok) return old;
    const name = checkName(to, `rename.${old.value}`);
    if (!name.ok) return name;
    names[old.value] = name.value;
  }
  return ok(names);
}

function checkChange(value: unknown, path: string): Result<ColumnChange, KernelError> {
  const known = ['type', 'nullable', 'default', 'values'];
  if (!isRecord(value) || Object.values(value).every((member) => member === undefined)) {
    return invalid(path, ['rule', `must be an object with at least one of ${known.join(', ')}`]);
  }
  const members = checkMembers(value, path, known);
  if (!members.ok) return members;
  const { type, nullable } = value;
  if (type !== undefined && !isColumnType(type)) {
    return invalid(`${path}.type`, ['rule', `must be one of ${columnTypes.join(', ')}; use nullable in place of "?"`]);
  }
  if (nullable !== undefined && typeof nullable !== 'boolean') return invalid(`${path}.nullable`, ['flag', nullable]);
  const fallback = value['default'] === undefined ? undefined : checkValue(value['default'], `${path}.default`);
  if (fallback?.ok === false) return fallback;
  const values = value['values'] == null ? undefined : checkAllowedValues(value['values'], `${path}.values`);
  if (values?.ok === false) return values;
  return ok({
    ...(type !== undefined && { type }),
    ...(nullable !== undefined && { nullable }),
    ...(fallback && { default: fallback.value }),
    ...(value['values'] !== undefined && { values: values?.value ?? null }),
  });
}

type Check = (value: unknown, path: string, version: number) => Result<object, KernelError>;

const checkDropped: Check = (value, path) => checkNames(value, path, constraintsPerTableMax);

/** The members of protocol version 3. */
const constraintChecks: Readonly<Record<string, Check>> = {
  change: (value, path) => checkNamed(value, path, columnsMax, checkChange),
  addReferences: checkReferences,
  addChecks: checkChecks,
  dropReferences: checkDropped,
  dropChecks: checkDropped,
};

const needsOwnCommand = 'cannot be combined with add, rename or drop; send it as a second AlterTable';

/** Checks the changes of an AlterTable, which must have at least one. */
export function checkAlterations(value: Unknowns, version: number): Result<Alterations, KernelError> {
  const found: { -readonly [K in keyof Alterations]: Alterations[K] } = {};
  if (value['add'] !== undefined) {
    const add = checkAdd(value['add'], version);
    if (!add.ok) return add;
    found.add = add.value;
  }
  if (value['rename'] !== undefined) {
    const rename = checkRename(value['rename']);
    if (!rename.ok) return rename;
    found.rename = rename.value;
  }
  if (value['drop'] !== undefined) {
    const drop = checkNames(value['drop'], 'drop', columnsMax);
    if (!drop.ok) return drop;
    const renamed = drop.value.find((name) => Object.hasOwn(found.rename ?? {}, name));
    if (renamed !== undefined) return invalid('drop', ['renamedAndDropped', renamed]);
    found.drop = drop.value;
  }
  const changesColumns = Object.keys(found).length > 0;
  for (const [member, check] of Object.entries(constraintChecks)) {
    if (value[member] === undefined) continue;
    const checked = check(value[member], member, version);
    if (!checked.ok) return checked;
    // A change that checks rows needs its own command. A violation must leave the whole schema unchanged, but adding,
    // renaming or dropping a column takes effect at once.
    if (changesColumns && check !== checkDropped) return invalid(member, ['rule', needsOwnCommand]);
    if (Object.keys(checked.value).length > 0) Object.assign(found, { [member]: checked.value });
  }
  const { purge = false } = value;
  if (typeof purge !== 'boolean') return invalid('purge', ['flag', purge]);
  if (purge && changesColumns) return invalid('purge', ['rule', needsOwnCommand]);
  if (purge) found.purge = purge;
  return Object.keys(found).length > 0 ? ok(found) : invalid('', ['emptyAlter']);
}
