import { isRecord } from '@kimberlite/language/values';
import type { WriteCommand } from '@kimberlite/language';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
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
  'returning ifVersion ttlMs expiresAt where orderBy limit set add min max merge computed assign'.split(' ');

const { hasOwnProperty } = Object.prototype;
const noOptions: Members = {};

/**
 * Copies the options listed in `names` into `command`, and returns the other options. A member that the command already
 * has is never overwritten.
 */
export function moveOptions(command: object, options: object | undefined, names: readonly string[]): Members {
  if (options === undefined || options === null) return noOptions;
  let others: Record<string, unknown> | undefined;
  for (const name of Object.keys(options)) {
    const target = names.includes(name) && !(name in command) ? command : (others ??= {});
    (target as Record<string, unknown>)[name] = (options as Members)[name];
  }
  return others ?? noOptions;
}

/**
 * Throws on an explicit `where: undefined`. Validation treats an undefined member as absent, which would turn a guarded
 * write into an unguarded one.
 */
export function checkGuard(guarded: object): void {
  if (!('where' in guarded) || guarded.where !== undefined) return;
  throw new KimberliteError(
    invalidOption('where: is undefined, so nothing would be checked; pass {} to match any row'),
  );
}

function unlessEmpty(fields: unknown): unknown {
  if (typeof fields !== 'object' || ArrayBuffer.isView(fields)) return fields;
  for (const name in fields) if (hasOwnProperty.call(fields, name)) return fields;
  return isRecord(fields) ? undefined : fields;
}

/** Makes an insert return the key that the cluster generates, unless the caller has chosen what it returns. */
export function returnGeneratedKey(draft: Draft, mapping: RowMapping | undefined): void {
  if (mapping?.generatedKey !== undefined && draft['returning'] === undefined && ('row' in draft || 'rows' in draft))
    draft['returning'] = mapping.generatedKey;
}

/** Converts a typed table's values, and drops empty assignments, as in `updateWhere(where, {}, { add })`. */
export function finishCommand(draft: Draft, mapping: RowMapping | undefined): Draft {
  returnGeneratedKey(draft, mapping);
  const command = mapping?.input(draft) ?? draft;
  if (draft.type === 'Increment' || draft.type === 'UpdateWhere') {
    checkGuard(draft);
    const { set, add, min, max } = command;
    if (set !== undefined) command['set'] = unlessEmpty(set);
    if (add !== undefined) command['add'] = unlessEmpty(add);
    if (min !== undefined) command['min'] = unlessEmpty(min);
    if (max !== undefined) command['max'] = unlessEmpty(max);
  }
  return command;
}
