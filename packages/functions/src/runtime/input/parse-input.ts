import { err, ok, type Result } from '@kimberlite/base';
import { bytesOfBase64, decodeByWalk, parseIsoTime } from '@kimberlite/client/internal';
import { type FieldError, inputFieldsMax } from '@kimberlite/kernel';
import type { z } from 'zod';
import { wrapperMark } from '../../standard-schema.ts';
import { adaptCoercedDates } from './coerced-dates.ts';
import { adaptCollections, type IssueBudget } from './issue-budget.ts';
import { shortened } from '../sandbox/limits.ts';
import { withinMemory } from './memory-budget.ts';
import { isZod3, zod3WithinMemory } from './zod3-budget.ts';

// Callers outside the SDK send plain JSON, in which a Date is ISO 8601 text, a bigint is text or a number, and bytes
// are base64. Such a value is converted only where the schema has refused it.

type Issue = z.core.$ZodIssue;

/** Issues that an error message lists. */
const shownIssuesMax = 3;
/**
 * An input of up to this many characters is validated without a memory limit, because it cannot produce many issues.
 */
const shortLength = 2_048;
/**
 * The most rounds of converting refused values and validating again. Each round sees a limited number of issues, and
 * this many suffice for a megabyte of one-digit bigints.
 */
const roundsMax = 128;
/** Matches every input that holds microseconds, as a tagged Date or as ISO 8601 text. */
const microseconds = /"us":|:\d\d\.\d{4}/;
const base64 = /^[A-Za-z0-9+/]*={0,2}$/;

/**
 * Converts a JSON value to the Date, bigint or bytes that the issue expected. Returns undefined if it is not the JSON
 * form of that type.
 */
function converted(issue: Issue, value: unknown): unknown {
  const expected: unknown = issue.code === 'invalid_type' ? issue.expected : undefined;
  const text = typeof value === 'string' ? value : Number.isSafeInteger(value) ? String(value) : null;
  if (text === null) return undefined;
  if (expected === 'bigint') return /^-?\d{1,400}$/.test(text) ? BigInt(text) : undefined;
  if (text !== value) return undefined;
  if (expected === 'date') return parseIsoTime(text);
  return expected === 'Uint8Array' && text.length % 4 === 0 && base64.test(text) ? bytesOfBase64(text) : undefined;
}

/** Converts the values that the issues name in place, and returns whether there were any. */
function convert(holder: object, issues: readonly Issue[], prefix: readonly PropertyKey[]): boolean {
  let isChanged = false;
  for (const issue of issues) {
    const path = [...prefix, ...issue.path];
    if (issue.code === 'invalid_union') {
      if (issue.errors.some((branch) => convert(holder, branch, path))) isChanged = true;
      continue;
    }
    const name = path.pop() as PropertyKey;
    const parent = path.reduce<unknown>((found, step) => ownMember(found, step), holder);
    const value = converted(issue, ownMember(parent, name));
    if (value !== undefined && Reflect.set(parent as object, name, value)) isChanged = true;
  }
  return isChanged;
}

const ownMember = (value: unknown, name: PropertyKey): unknown =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined;

const describe = ({ path, message }: Issue): string => `${['input', ...path.map(String)].join('.')}: ${message}`;

/** Why a schema has refused an input. */
export interface InputProblem {
  readonly message: string;
  readonly fields: readonly FieldError[];
}

/**
 * Turns an issue into errors for a form's fields. zod reports unknown members at their object, so each gets its own
 * path here.
 */
function fieldsOf(issue: Issue): FieldError[] {
  const { count, textLength } = inputFieldsMax;
  const paths =
    issue.code === 'unrecognized_keys' ? issue.keys.slice(0, count).map((key) => [...issue.path, key]) : [issue.path];
  const text = (value: unknown): string => shortened(String(value), textLength);
  return paths.map((path) => ({
    path: text(path.map(String).join('.')),
    code: text(issue.code),
    message: text(issue.message),
  }));
}

const problemOf = (issues: readonly Issue[]): InputProblem => ({
  message: shortened(issues.slice(0, shownIssuesMax).map(describe).join('; ')),
  fields: issues.slice(0, inputFieldsMax.count).flatMap(fieldsOf).slice(0, inputFieldsMax.count),
});

const refused = (message: string): Result<never, InputProblem> =>
  err(problemOf([{ code: 'custom', path: [], message }]));

/**
 * Validates a long input in bounded memory, with the mechanism that suits the schema's library. Returns null if the
 * validation took too much memory.
 */
function parseLong(schema: z.ZodType, input: unknown, budget: IssueBudget): z.ZodSafeParseResult<unknown> | null {
  const validate = () => schema.safeParse(input);
  if (isZod3(schema)) return zod3WithinMemory(schema, validate);
  return wrapperMark in schema ? withinMemory(input, validate) : schema.safeParse(input, { budget } as object);
}

/** Decodes and checks a call's input. An omitted input counts as `{}` unless the schema accepts `undefined`. */
export function parseInput(schema: z.ZodType, text: string): Result<unknown, InputProblem> {
  const holder: { input?: unknown } = {};
  try {
    holder.input = decodeByWalk(text);
  } catch {
    return refused('must be JSON text');
  }
  if (microseconds.test(text)) adaptCoercedDates(schema);
  const isLong = text.length > shortLength;
  if (isLong) adaptCollections(schema);
  for (let round = 0, mayConvert = true; ; round++) {
    const budget: IssueBudget = { held: 0, isExceeded: false };
    let parsed = isLong ? parseLong(schema, holder.input, budget) : schema.safeParse(holder.input);
    if (parsed === null) return refused('takes too much memory to validate; send fewer values');
    if (!parsed.success && text === '') parsed = schema.safeParse({});
    if (parsed.success) return ok(parsed.data);
    const { issues } = parsed.error;
    const solved: number = mayConvert ? issues.filter((issue) => convert(holder, [issue], ['input'])).length : 0;
    if (solved === 0) return err(problemOf(issues));
    // Issues beyond the budget were dropped, and may name more values to convert. Another round is worthwhile only if
    // this one solved at least half.
    mayConvert = budget.isExceeded && 2 * solved >= issues.length && round < roundsMax;
  }
}
