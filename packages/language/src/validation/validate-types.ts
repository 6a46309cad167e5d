import { isNatural, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '../commands/error.ts';
import { columnsMax, transactionPartsMax } from '../limits/limits.ts';
import { isRecord } from '../values/canonical-json.ts';
import type { ExpectedTypes } from '../values/column-types.ts';
import { checkName, invalid, type Unknowns } from './validate-value.ts';

/** The most tables in a call's `types`: one for each precondition and each command of a transaction. */
const tablesMax = 2 * transactionPartsMax;
/** The largest bit set of column types. It leaves bits for the types of later releases. */
const typeSetMax = 0xffff;

function isNamed(value: unknown, countMax: number, isValid: (member: unknown) => boolean): boolean {
  if (!isRecord(value)) return false;
  const names = Object.keys(value);
  return names.length <= countMax && names.every((name) => checkName(name, '').ok && isValid(value[name]));
}

const isTypeSet = (value: unknown): boolean => isNatural(value) && value <= typeSetMax;

/** Checks the `types` of a call, and its other members with `checkOthers`. */
export function checkWithTypes<T extends object>(
  { types, ...others }: Unknowns,
  checkOthers: (others: Unknowns) => Result<T, KernelError>,
): Result<T, KernelError> {
  const call = checkOthers(others);
  if (!call.ok) return call;
  return isNamed(types, tablesMax, (columns) => isNamed(columns, columnsMax, isTypeSet))
    ? ok({ types: types as ExpectedTypes, ...call.value })
    : invalid('types', ['rule', 'must map tables to columns to sets of types, such as { "patients": { "id": 1 } }']);
}
