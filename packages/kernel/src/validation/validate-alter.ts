import { ok, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { AlterTable } from '../command.ts';
import type { KernelError } from '../error.ts';
import { columnsMax } from '../limits.ts';
import { checkColumns, strayId } from './validate-schema.ts';
import { checkName, checkNames, invalid, type Unknowns } from './validate-value.ts';
import type { Column } from '../values/value.ts';

type Alterations = Pick<AlterTable, 'add' | 'rename' | 'drop'>;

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
  return Object.keys(found).length > 0 ? ok(found) : invalid('', ['emptyAlter']);
}
