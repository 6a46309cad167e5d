import { invalidOption } from '../driver/call-options.ts';
import type { CallFailure } from '../session/failure.ts';

// Rejects commands that the cluster would accept, but that would do unintended harm.

type Members = Readonly<Record<string, unknown>>;

const isMembers = (value: unknown): value is Members => typeof value === 'object' && value !== null;

/**
 * Whether a guard is present but undefined, as when `$version` was not selected. Ignoring it would let the write
 * overwrite any version.
 */
const isUndefined = (given: Members, guard: 'ifVersion' | 'version'): boolean =>
  guard === 'ifVersion'
    ? 'ifVersion' in given && given['ifVersion'] === undefined
    : 'version' in given && given['version'] === undefined;

/**
 * The lowest accepted `expiresAt`, which is in 1973. It catches a time that was given in milliseconds by mistake, and
 * would expire the row at once.
 */
const expiresAtMin = 100_000_000_000_000;

function mistakeIn(given: Members, guard: 'ifVersion' | 'version'): string | null {
  if (isUndefined(given, guard))
    return `${guard}: is undefined, so no version would be checked; select $version when you read the row, or omit ${guard}`;
  if (given['type'] === 'Increment' && 'where' in given && given['where'] === undefined) {
    return 'where: is undefined, so nothing would be checked; pass {} to match any row';
  }
  const { expiresAt } = given;
  if (typeof expiresAt !== 'number' || expiresAt >= expiresAtMin) return null;
  return `expiresAt: must be in microseconds since 1970, and ${expiresAt} is too small; use date.getTime() * 1000, or ttlMs for a duration`;
}

function mistakeInList(parts: unknown, guard: 'ifVersion' | 'version'): string | null {
  if (!Array.isArray(parts)) return null;
  for (let i = 0; i < parts.length; i++) {
    const mistake = isMembers(parts[i]) ? mistakeIn(parts[i], guard) : null;
    if (mistake !== null) return mistake;
  }
  return null;
}

const mistakeInParts = ({ if: conditions, commands }: Members): string | null =>
  mistakeInList(conditions, 'version') ?? mistakeInList(commands, 'ifVersion');

/**
 * The options of all writes. Any other is rejected: silently ignoring `idempotencyId` or `version` would let a retry
 * take effect twice, or a write overwrite another client's.
 */
const writeOptions: readonly string[] = ['ifVersion', 'idempotencyKey', 'ttlMs', 'expiresAt', 'timeoutMs', 'signal'];

/**
 * The options that a table moves into its command. One that the command lacks is an error, because it would otherwise
 * be silently ignored.
 */
const rowOptions: readonly string[] = ['ifVersion', 'ttlMs', 'expiresAt'];

/** Returns a failure for an option that the call would ignore, or null. */
export function checkWriteOptions(options: object, command: object): CallFailure | null {
  for (const name of Object.keys(options)) {
    if (writeOptions.includes(name)) continue;
    return invalidOption(`${name}: is not a write option; valid options are ${writeOptions.join(', ')}`);
  }
  const { ifVersion, ttlMs, expiresAt } = options as Members;
  if (ifVersion === undefined && ttlMs === undefined && expiresAt === undefined) return null;
  const leftOut = rowOptions.find((name) => isLeftOut(name, options, command));
  if (leftOut === undefined) return null;
  const rule = 'is not an option of this call; with exec or a transaction, set it on a command that supports it';
  return invalidOption(`${leftOut}: ${rule}`);
}

function isLeftOut(name: string, options: object, command: object): boolean {
  const given: unknown = Reflect.get(options, name);
  return given !== undefined && given !== Reflect.get(command, name);
}

/** Checks a command with its parts, or the options of a call. Returns null if there is no mistake. */
export function checkCommand(given: unknown): CallFailure | null {
  if (!isMembers(given)) return null;
  const mistake = mistakeIn(given, 'ifVersion') ?? ('commands' in given ? mistakeInParts(given) : null);
  return mistake === null ? null : invalidOption(mistake);
}
