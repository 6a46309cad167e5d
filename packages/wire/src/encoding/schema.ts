import { err, ok, type Result, unreachable } from '@kimberlite/base';

// Message schemas as plain data, and their parser. The SDK ships them to browsers, where a validation library would be
// larger than the SDK itself. A test checks the parser against zod.

export type Rule =
  | { readonly kind: 'integer'; readonly min: number; readonly max: number }
  | { readonly kind: 'number'; readonly min: number }
  | { readonly kind: 'boolean' | 'hex128' }
  | { readonly kind: 'text'; readonly codePointsMax: number }
  | { readonly kind: 'literal'; readonly value: string }
  | { readonly kind: 'oneOf'; readonly values: readonly string[]; readonly fallback: string | undefined }
  | { readonly kind: 'nullable' | 'optional'; readonly rule: Rule }
  | { readonly kind: 'list'; readonly item: Rule; readonly min: number; readonly max: number }
  | ObjectRule
  | { readonly kind: 'union'; readonly options: Readonly<Record<string, ObjectRule>> }
  | { readonly kind: 'custom'; readonly description: string; readonly test: (value: unknown) => boolean };

interface ObjectRule<F = { readonly [name: string]: Rule }> {
  readonly kind: 'object';
  readonly fields: F;
  readonly unknownFields: 'refuse' | 'drop';
}

/** `parsed` exists only for the compiler. */
interface Typed<T> {
  readonly parsed?: { readonly value: T };
}

export type Schema<T> = Rule & Typed<T>;
export type Infer<S extends Typed<unknown>> = NonNullable<S['parsed']>['value'];

type Fields = Readonly<Record<string, Schema<unknown>>>;
type OptionalName<F> = { [Name in keyof F]: F[Name] extends { readonly kind: 'optional' } ? Name : never }[keyof F];
type ObjectOf<F extends Fields> = { [Name in Exclude<keyof F, OptionalName<F>>]: Infer<F[Name]> } & {
  [Name in OptionalName<F>]?: Infer<F[Name]>;
};
type Variant = ObjectRule & Typed<unknown> & { readonly fields: { readonly type: { readonly value: string } } };

/**
 * A schema for an integer between `min` and `max`. `T` may be a branded number type, since only values that pass this
 * check get the brand.
 */
export const integer = <T extends number = number>(min = 0, max = Number.MAX_SAFE_INTEGER): Schema<T> => ({
  kind: 'integer',
  min,
  max,
});
export const finite = (min = -Number.MAX_VALUE): Schema<number> => ({ kind: 'number', min });
export const boolean: Schema<boolean> = { kind: 'boolean' };
export const hex128 = <T extends string>(): Schema<T> => ({ kind: 'hex128' });
export const text = (codePointsMax: number): Schema<string> => ({ kind: 'text', codePointsMax });
export const literal = <const T extends string>(value: T): Schema<T> & { readonly value: T } => ({
  kind: 'literal',
  value,
});
/**
 * A schema for one of the given strings. If `fallback` is given, any other value is parsed as `fallback` instead of
 * failing.
 */
export const oneOf = <const T extends string>(values: readonly T[], fallback?: NoInfer<T>): Schema<T> => ({
  kind: 'oneOf',
  values,
  fallback,
});
export const nullable = <S extends Schema<unknown>>(rule: S): Schema<Infer<S> | null> => ({ kind: 'nullable', rule });
/** A field that may be absent. */
export const optional = <S extends Schema<unknown>>(rule: S): Schema<Infer<S>> & { readonly kind: 'optional' } => ({
  kind: 'optional',
  rule,
});
export const list = <S extends Schema<unknown>>(item: S, max: number, min = 0): Schema<readonly Infer<S>[]> => ({
  kind: 'list',
  item,
  min,
  max,
});
export const object = <F extends Fields>(
  fields: F,
  unknownFields: ObjectRule['unknownFields'] = 'refuse',
): ObjectRule<F> & Typed<ObjectOf<F>> => ({ kind: 'object', fields, unknownFields });
/** Objects that differ in their field `type`. */
export const union = <S extends Variant>(options: readonly S[]): Schema<Infer<S>> => ({
  kind: 'union',
  options: Object.fromEntries(options.map((option) => [option.fields.type.value, option])),
});
export const custom = <T>(description: string, test: (value: unknown) => boolean): Schema<T> => ({
  kind: 'custom',
  description,
  test,
});

/**
 * True if schema `S` parses to exactly the type `Contract`, including which fields are optional. Being assignable is
 * not enough. Only `readonly` may differ.
 */
export type Describes<S extends Typed<unknown>, Contract> =
  (<T>() => T extends Writable<Infer<S>> ? 1 : 2) extends <T>() => T extends Writable<Contract> ? 1 : 2 ? true : false;
type Writable<T> = T extends string | number | boolean | bigint | null | undefined | Uint8Array
  ? T
  : T extends readonly (infer Item)[]
    ? Writable<Item>[]
    : { -readonly [Key in keyof T]: Writable<T[Key]> };
/** Compiles only for `true`. */
export const prove = <Proof extends true>(proof: Proof): Proof => proof;

class Mismatch {
  readonly path: (string | number)[] = [];
  /** The rule that the value failed. Null for a field that should be absent. */
  readonly rule: Rule | null;

  constructor(rule: Rule | null) {
    this.rule = rule;
  }

  under(name: string | number): this {
    this.path.unshift(name);
    return this;
  }
}

type Members = Readonly<Record<string, unknown>>;

const isMembers = (value: unknown): value is Members =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;

/** Characters of an unknown field's name that an error repeats. */
const shownNameLengthMax = 64;

function readObject(shape: ObjectRule, value: unknown): unknown {
  if (!isMembers(value)) return new Mismatch(shape);
  const { fields, unknownFields } = shape;
  const result: Record<string, unknown> = {};
  for (const name in fields) {
    const rule = fields[name] as Rule;
    if (rule.kind === 'optional' && !(name in value)) continue;
    const field = read(rule, value[name]);
    if (field instanceof Mismatch) return field.under(name);
    result[name] = field;
  }
  if (unknownFields === 'drop') return result;
  for (const name in value) {
    if (!Object.hasOwn(fields, name)) return new Mismatch(null).under(name.slice(0, shownNameLengthMax));
  }
  return result;
}

function readList(rule: Extract<Rule, { kind: 'list' }>, value: unknown): unknown {
  const { item, min, max } = rule;
  if (!Array.isArray(value) || value.length < min || value.length > max) {
    return new Mismatch(rule);
  }
  const result: unknown[] = [];
  for (const each of value) {
    const parsed = read(item, each);
    if (parsed instanceof Mismatch) return parsed.under(result.length);
    result.push(parsed);
  }
  return result;
}

/**
 * Whether the text has at most this many code points. Each takes one or two UTF-16 units, so they need counting only if
 * the length is between the limit and twice the limit.
 */
const fits = (value: string, codePointsMax: number): boolean =>
  value.length <= codePointsMax || (value.length <= 2 * codePointsMax && [...value].length <= codePointsMax);

/** Returns the parsed value or the first `Mismatch`. Recursion is bounded by the depth of the rule. */
function read(rule: Rule, value: unknown): unknown {
  switch (rule.kind) {
    case 'integer':
      return typeof value === 'number' && Number.isInteger(value) && value >= rule.min && value <= rule.max
        ? value
        : new Mismatch(rule);
    case 'number':
      return typeof value === 'number' && Number.isFinite(value) && value >= rule.min ? value : new Mismatch(rule);
    case 'boolean':
      return typeof value === 'boolean' ? value : new Mismatch(rule);
    case 'hex128':
      return typeof value === 'string' && /^[0-9a-f]{32}$/.test(value) ? value : new Mismatch(rule);
    case 'text':
      return typeof value === 'string' && fits(value, rule.codePointsMax) ? value : new Mismatch(rule);
    case 'literal':
      return value === rule.value ? value : new Mismatch(rule);
    case 'oneOf':
      return rule.values.find((each) => each === value) ?? rule.fallback ?? new Mismatch(rule);
    case 'nullable':
      return value === null ? null : read(rule.rule, value);
    case 'optional':
      return read(rule.rule, value);
    case 'list':
      return readList(rule, value);
    case 'object':
      return readObject(rule, value);
    case 'union': {
      const type = isMembers(value) ? value['type'] : undefined;
      return typeof type === 'string' && Object.hasOwn(rule.options, type)
        ? readObject(rule.options[type] as ObjectRule, value)
        : new Mismatch(rule).under('type');
    }
    case 'custom':
      return rule.test(value) ? value : new Mismatch(rule);
    default:
      return unreachable(rule);
  }
}

function expected(rule: Rule | null): string {
  switch (rule?.kind) {
    case undefined:
      return 'absent';
    case 'integer':
      return `an integer from ${rule.min} to ${rule.max}`;
    case 'number':
      return `a finite number of at least ${rule.min}`;
    case 'boolean':
      return 'true or false';
    case 'hex128':
      return '32 hex digits';
    case 'text':
      return `a text of at most ${rule.codePointsMax} characters`;
    case 'literal':
      return rule.value;
    case 'oneOf':
      return rule.values.join(' or ');
    case 'nullable':
    case 'optional':
      return expected(rule.rule);
    case 'list':
      return `a list of ${rule.min} to ${rule.max} items`;
    case 'object':
      return 'an object';
    case 'union':
      return Object.keys(rule.options).join(' or ');
    case 'custom':
      return rule.description;
    default:
      return unreachable(rule);
  }
}

/** As `parse`, but a problem has only its path, so that a browser bundle can leave out the texts. */
export function parseTersely<T>(schema: Schema<T>, value: unknown): Result<T, string> {
  const parsed = read(schema, value);
  return parsed instanceof Mismatch ? err(`${parsed.path.join('.')} is malformed`) : ok(parsed as T);
}

/** Returns a checked copy of unpacked data, or the first problem with its path. */
export function parse<T>(schema: Schema<T>, value: unknown): Result<T, string> {
  const parsed = read(schema, value);
  return parsed instanceof Mismatch
    ? err(`${parsed.path.join('.')}: must be ${expected(parsed.rule)}`)
    : ok(parsed as T);
}
