import { isNatural } from '@kimberlite/base';
import {
  bulkRowsMax,
  everyMsMin,
  queryLimitMax,
  transactionPartsMax,
  transactionReadsMax,
  ttlMsMax,
} from '../limits.ts';
import { isText } from '../validation/validate-call.ts';
import { atMin, checkLabel } from '../validation/validate-delivery.ts';
import { cursorLengthMax } from '../validation/validate-query.ts';
import { checkIdempotencyId } from '../validation/validate-value.ts';
import type { JsonValue } from '../values/value.ts';

// A data command or query is sent as its shape and its packed values. The shape is the command as JSON, with a placeholder for each
// value, so `validate` checks it once for all calls. This table says what belongs to the shape, and checks the values.

/** Where in a call a shape may stand, as bits. */
export const positions = {
  alone: 1,
  part: 2,
  scheduledPart: 4,
  precondition: 8,
  row: 16,
  query: 32,
  read: 64,
} as const;

export type Member =
  /** Part of the shape. */
  | { readonly kind: 'constant' }
  /** The names are part of the shape, and each has a value. */
  | { readonly kind: 'fields'; readonly takesNull: boolean }
  /** The names and operators are part of the shape, and each operand is a value. */
  | { readonly kind: 'where' }
  | { readonly kind: 'json' }
  /** A count, then that many items, each with a shape of its own. */
  | { readonly kind: 'list'; readonly countMin: number; readonly countMax: number }
  | {
      readonly kind: 'value';
      readonly placeholder: JsonValue;
      /** Whether `validate` accepts the value unchanged in a command of this type. */
      readonly accepts: (value: unknown, type: unknown) => boolean;
    };

export type Members = ReadonlyMap<string, Member>;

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

/** A command with any other member has no shape, and is sent as MessagePack. */
export const commandMembers: Members = new Map(
  Object.entries<Member>({
    type: constant,
    table: constant,
    types: constant,
    returning: constant,
    orderBy: constant,
    exists: constant,
    merge: constant,
    ifNotExists: constant,
    key: fields,
    row: fields,
    set: fields,
    add: operands,
    min: operands,
    max: operands,
    where: { kind: 'where' },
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
    message: { kind: 'json' },
    at: whole(atMin),
    afterMs: whole(0, ttlMsMax),
    everyMs: whole(everyMsMin, ttlMsMax),
    reads: list(0, transactionReadsMax),
    after: whole(0),
    digest: whole(0),
    result: value('x', isText),
    failure: constant,
    fingerprint: label,
  }),
);

/** The same for a query. Its shape also has the type `Query`. */
export const queryMembers: Members = new Map(
  Object.entries<Member>({
    table: constant,
    types: constant,
    select: constant,
    orderBy: constant,
    groupBy: constant,
    aggregates: constant,
    explain: constant,
    where: { kind: 'where' },
    limit: whole(1, queryLimitMax),
    cursor: value('x', (given) => typeof given === 'string' && given.length <= cursorLengthMax),
  }),
);

/** The position of the items of a list in a command of this type. */
export function itemPosition(name: string, type: unknown): number {
  if (name === 'commands') return type === 'Schedule' ? positions.scheduledPart : positions.part;
  if (name === 'reads') return positions.read;
  return name === 'if' ? positions.precondition : positions.row;
}

/** Shapes in one call. Each use names its shape with a byte. */
export const shapesPerCallMax = 255;

/** What a use of a shape counts for beyond the shape's text. It covers the shape's length in a heading. */
export const shapeUseBytes = 4;

/** What a shape in a heading counts for, used or not. Validating one takes as long as decoding this many bytes. */
export const shapeDefinitionBytes = 128;
