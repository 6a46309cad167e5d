import { createHash, type Hash } from 'node:crypto';
import { err, isNatural, ok, type Result } from '@kimberlite/base';
import {
  type ClientCommand,
  type CommandInput,
  commandHash,
  commandTypes,
  idempotencyIdBytesMax,
  isRecord,
  validate,
  windowTenant,
} from '@kimberlite/kernel';
import { type Answer, refusal } from '@kimberlite/node-base/answers';
import type { Steps } from '../network/client/input-scheduler.ts';
import { largeLengthOf } from './large-json.ts';
import { commandsMax } from '../callers/http-limits.ts';
import { sizeProblem } from './read-body.ts';

// A single command uses the `Idempotency-Key` as its idempotency id. For an array, a `ClaimKey` command first reserves
// the key with a fingerprint of the whole body, and the commands get the ids KEY#0, KEY#1 and so on. Reusing the key
// with a different body is thus refused before any command runs. Before protocol version 3 there is no `ClaimKey`, and
// the first command of an array uses the key itself.

export const keyLengthMax = idempotencyIdBytesMax - `#${commandsMax - 1}`.length;

export function keyOf(header: string, commands: readonly unknown[]): Result<string, Answer> {
  const wrongUsage = (message: string): Result<never, Answer> => err(refusal(400, 'WrongUsage', message));
  // Accept the key with or without quotes: the header's specification has them, but most clients do not.
  const key = header.replace(/^"(.*)"$/, '$1');
  if (!/^[ -~]+$/.test(key) || key.length > keyLengthMax) {
    return wrongUsage(`Idempotency-Key must have 1 to ${keyLengthMax} printable ASCII characters; use a UUID`);
  }
  if (commands.some((command) => isRecord(command) && 'idempotencyId' in command)) {
    return wrongUsage('the request has both Idempotency-Key and a command with idempotencyId; use only one of them');
  }
  return ok(key);
}

const takesId = (command: unknown): command is Readonly<Record<string, unknown>> =>
  isRecord(command) && command['type'] !== 'Query';

export const withId = (command: unknown, idempotencyId: string): unknown =>
  takesId(command) ? { idempotencyId, ...command } : command;

/**
 * A `JSON.stringify` replacer that sorts object members, so that their order does not affect an array's fingerprint. It
 * does not affect that of a single command either.
 */
const sortMembers = (_: string, value: unknown): unknown =>
  isRecord(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;

/** Characters that are hashed in one step. */
const hashedLength = 4_096;

const isIndex = (name: string): boolean => String(Number(name) >>> 0) === name && name !== '4294967295';

/** The order that `sortMembers` gives a large object. As in any object, array indexes stay in front. */
function* sortedNames(record: object): Steps<readonly string[]> {
  yield largeLengthOf(record);
  const names = Object.keys(record);
  yield largeLengthOf(record);
  const indexes = names.findIndex((name) => !isIndex(name));
  return indexes < 0 ? names : names.slice(0, indexes).concat(names.slice(indexes).sort());
}

/** Hashes `JSON.stringify(value, sortMembers)`, a large value one member at a time. */
function* hashJson(hash: Hash, value: unknown): Steps {
  yield 0;
  if (largeLengthOf(value) === 0) return void hash.update(JSON.stringify(value, sortMembers));
  const isList = Array.isArray(value);
  const members = value as Readonly<Record<string | number, unknown>>;
  let [text, separator] = [isList ? '[' : '{', ''];
  for (const name of isList ? value.keys() : yield* sortedNames(members)) {
    const member = members[name];
    const isLarge = largeLengthOf(member) > 0;
    text += isList ? separator : `${separator}${JSON.stringify(name)}:`;
    separator = ',';
    if (!isLarge) text += JSON.stringify(member, sortMembers);
    if (!isLarge && text.length < hashedLength) continue;
    hash.update(text);
    text = '';
    yield* isLarge ? hashJson(hash, member) : [0];
  }
  hash.update(text + (isList ? ']' : '}'));
}

/**
 * The tenant that stores the command's idempotency id (0 for a cluster-wide command), as a list of one. Empty if the
 * command takes no id or names no valid tenant. The command need not be valid.
 */
function tenantOf(command: unknown): readonly number[] {
  if (!takesId(command)) return [];
  const isKnown = commandTypes.some((type) => type === command['type']);
  const tenantId: unknown = isKnown ? windowTenant(command as unknown as ClientCommand) : command['tenantId'];
  return isNatural(tenantId) ? [tenantId] : [];
}

/**
 * Builds one `ClaimKey` command for each tenant that the commands address, because each tenant stores its own
 * idempotency ids.
 */
export function* claimsOf(key: string, commands: readonly unknown[]): Steps<readonly CommandInput[]> {
  const hash = createHash('sha256').update('[');
  for (const [i, command] of commands.entries()) {
    if (i > 0) hash.update(',');
    yield* hashJson(hash, command);
  }
  const fingerprint = hash.update(']').digest('base64url');
  yield largeLengthOf(commands[0]);
  const first = validate(sizeProblem(commands[0]) === null ? commands[0] : null);
  yield largeLengthOf(commands[0]);
  const former = first.ok && first.value.type !== 'Query' && { firstCommandHash: commandHash(first.value).hex() };
  const tenants = new Set(commands.flatMap(tenantOf));
  return [...tenants].map((tenantId) => ({ type: 'ClaimKey', tenantId, idempotencyId: key, fingerprint, ...former }));
}
