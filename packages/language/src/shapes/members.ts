import { isNatural, protocolVersion, utf8Length } from '@kimberlite/base';
import { actionInputBytesMax } from '../limits/action-limits.ts';
import { commandsIn, partsIn } from '../commands/command-definitions.ts';
import type { CommandType } from '../commands/command.ts';
import {
  bulkRowsMax,
  everyMsMin,
  queryLimitMax,
  searchLengthMax,
  transactionPartsMax,
  transactionReadsMax,
  ttlMsMax,
} from '../limits/limits.ts';
import { isText } from '../validation/validate-call.ts';
import { atMin, checkLabel } from '../validation/validate-delivery.ts';
import { cursorLengthMax } from '../validation/validate-query.ts';
import { checkIdempotencyId } from '../validation/validate-value.ts';
import type { JsonValue } from '../values/value.ts';

// A data command or query is sent as its shape and its packed values. The shape is the command as JSON, with a
// placeholder for each value, so `validate` checks it once for all calls. The command definitions list the members. The
// tables here say which of them hold values, and check those. Every other member is part of the shape.

/** Where in a call a shape may stand, as bits. */
export const positions = {
  alone: 1,
  part: 2,
  scheduledPart: 4,
  precondition: 8,
  row: 16,
  query: 32,
  read: 64,
  get: 128,
} as const;

export type Member =
  /** Part of the shape. */
  | { readonly kind: 'constant' }
  /** The names are part of the shape, and each has a value. */
  | { readonly kind: 'fields'; readonly takesNull: boolean }
  /** The names and operators are part of the shape, and each operand is a value. */
  | { readonly kind: 'where' }
  /** The tenant of the call, which is not sent again. */
  | { readonly kind: 'tenant' }
  /** An object with members of its own, or `true`. */
  | { readonly kind: 'record'; readonly members: Members }
  | { readonly kind: 'json' }
  /** A count, then that many items, each with a shape of its own. */
  | { readonly kind: 'list'; readonly countMin: number; readonly countMax: number }
  | {
      readonly kind: 'value';
      readonly placeholder: JsonValue;
      /** Whether `validate` accepts the value unchanged in a command of this type. */
      readonly accepts: (value: unknown, type: unknown) => boolean;
    };

export type Members = Pick<ReadonlyMap<string, Member>, 'get'>;

const constant: Member = { kind: 'constant' };
const fields: Member = { kind: 'fields', takesNull: true };
const operands: Member = { kind: 'fields', takesNull: false };
const list = (countMin: number, countMax: number): Member => ({ kind: 'list', countMin, countMax });
const value = (placeholder: JsonValue, accepts: (value: unknown, type: unknown) => boolean): Member => ({
  kind: 'value',
  placeholder,
  accepts,
});
const whole = (low: number, high = Number.MAX_SAFE_INTEGER): Member =>
  value(low, (given) => isNatural(given) && given >= low && given <= high);
const label = value('x', (given) => checkLabel(given, '').ok);
const text = value('x', isText);
const searchText = value('x', (given) => isText(given) && given.length <= searchLengthMax);
const where: Member = { kind: 'where' };
const record = (members: Members): Member => ({ kind: 'record', members });

/**
 * Members that never appear in a shape. `tenantId` is sent once per call, and validation has already replaced `nulls`
 * and `query`. A call with `computed` or `assign` is sent without a shape, because their expressions hold constants
 * that vary between calls.
 */
const unshaped = ['tenantId', 'nulls', 'query', 'computed', 'assign'];

/** The given members, and all others of these commands as constants. */
function membersOf(types: readonly CommandType[], given: Readonly<Record<string, Member>>): Members {
  const defined = types.flatMap((type) => commandsIn(protocolVersion).get(type) ?? []);
  const constants = defined.filter((name) => !unshaped.includes(name)).map((name) => [name, constant] as const);
  return new Map([...constants, ...Object.entries(given)]);
}

/** The members of the data commands and their preconditions. */
export const commandMembers = membersOf(['Transaction', ...partsIn(protocolVersion).keys()], {
  types: constant,
  exists: constant,
  key: fields,
  row: fields,
  set: fields,
  add: operands,
  min: operands,
  max: operands,
  where,
  if: list(0, transactionPartsMax),
  commands: list(1, transactionPartsMax),
  rows: list(0, bulkRowsMax),
  idempotencyId: value('x', (given) => checkIdempotencyId(given).ok),
  ifVersion: value(1, (given, type) => isNatural(given) && (given > 0 || type === 'Upsert')),
  version: whole(1),
  expiresAt: value(1, (given) => given === null || isNatural(given)),
  ttlMs: whole(1, ttlMsMax),
  limit: whole(1, bulkRowsMax),
  topic: label,
  inbox: label,
  timer: label,
  runId: label,
  origin: label,
  scheduledAt: whole(0),
  failed: record(membersOf([], { dueAt: whole(0), error: label, part: label })),
  input: value('x', (given) => isText(given) && utf8Length(given) <= actionInputBytesMax),
  message: { kind: 'json' },
  at: whole(atMin),
  afterMs: whole(0, ttlMsMax),
  everyMs: whole(everyMsMin, ttlMsMax),
  call: record(membersOf([], { name: constant, input: text, cron: label, timeZone: label })),
  reads: list(0, transactionReadsMax),
  result: text,
  fingerprint: label,
});

/** The members of a query, and of each level of its `with`. */
const queryMembers: Members = membersOf(['Query'], {
  types: constant,
  where,
  having: where,
  search: record(membersOf([], { index: constant, text: searchText, prefix: constant, match: constant })),
  with: record({ get: () => record(queryMembers) }),
  at: record(membersOf([], { position: whole(0), timestamp: whole(0) })),
  limit: whole(1, queryLimitMax),
  offset: whole(0),
  cursor: value('x', (given) => typeof given === 'string' && given.length <= cursorLengthMax),
});

const getMembers = membersOf([], { table: constant, key: fields, select: constant });

/**
 * The members of an item of a transaction's `reads`. Its `version` has the placeholder 0, which distinguishes its shape
 * from that of a precondition.
 */
const readMembers = membersOf([], {
  table: constant,
  key: fields,
  query: record({ get: (name) => (name === 'tenantId' ? { kind: 'tenant' } : queryMembers.get(name)) }),
  after: whole(0),
  version: whole(0),
  digest: whole(0),
});

export function membersAt(position: number): Members {
  if (position < positions.query) return commandMembers;
  return position === positions.query ? queryMembers : position === positions.get ? getMembers : readMembers;
}

/** Whether a command of this type may have the value as an option. */
export function acceptsMember(name: string, given: unknown, type: string): boolean {
  const member = commandMembers.get(name);
  return member?.kind === 'value' && member.accepts(given, type);
}

/** Which of `positions` the items of the list `name` occupy, in a command of this type. */
export function itemPosition(name: string, type: unknown): number {
  if (name === 'commands') return type === 'Schedule' ? positions.scheduledPart : positions.part;
  if (name === 'reads') return positions.read;
  return name === 'if' ? positions.precondition : positions.row;
}

/** Shapes in one call. Each use names its shape with a byte. */
export const shapesPerCallMax = 255;

/**
 * Each use of a shape counts towards the request's size limit with the shape's text plus this many bytes, which cover
 * its length field.
 */
export const shapeUseBytes = 4;

/**
 * Each shape that a request defines counts as this many bytes towards its size limit, whether it is used or not.
 * Validating a shape takes as long as decoding that many bytes.
 */
export const shapeDefinitionBytes = 128;
