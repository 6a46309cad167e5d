import { isRecord, type WriteCommand } from '@kimberlite/kernel';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import { mapRecord, omitted } from './convert-input.ts';
import type { RowMapping } from './row-mapping.ts';

// Builds commands from a method's arguments and options, for tables and transactions alike.

type Members = Readonly<Record<string, unknown>>;

/** A row write before its options are added. */
export interface Draft {
  readonly type: WriteCommand['type'];
  [member: string]: unknown;
}

/** The options that belong in a row write's command. Validation rejects those that its type does not have. */
export const commandOptions: readonly string[] =
  'returning ifVersion ttlMs expiresAt where orderBy limit set add min max'.split(' ');

/** Returns the command with the named options added, and the other options. An option never replaces an argument. */
export function moveOptions<C extends object>(
  command: C,
  options: object | undefined,
  names: readonly string[],
): readonly [command: C, others: Members] {
  const moved: Record<string, unknown> = {};
  const others: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(options ?? {})) {
    (names.includes(name) && !(name in command) ? moved : others)[name] = value;
  }
  return [Object.assign(moved, command), others];
}

/** Validation treats an undefined member as absent, which would turn a guarded write into an unguarded one. */
export function checkGuard(guarded: object): void {
  if (!('where' in guarded) || guarded.where !== undefined) return;
  throw new KimberliteError(
    invalidOption('where: is undefined, so nothing would be checked; pass {} to match any row'),
  );
}

const assignments: readonly string[] = ['set', 'add', 'min', 'max'];

/** Converts a typed table's values, and drops empty assignments, as in `updateWhere(where, {}, { add })`. */
export function finishCommand(command: Draft, mapping: RowMapping | undefined): Draft {
  const { type, returning = mapping?.generatedKey } = command;
  const converted = mapping?.input(command) ?? command;
  if (type === 'Insert' || type === 'InsertMany' || type === 'Upsert') {
    return returning === undefined ? converted : { ...converted, returning };
  }
  if (type !== 'Increment' && type !== 'UpdateWhere') return converted;
  checkGuard(command);
  return mapRecord(converted, (member, name) =>
    assignments.includes(name) && isRecord(member) && Object.keys(member).length === 0 ? omitted : member,
  ) as Draft;
}
