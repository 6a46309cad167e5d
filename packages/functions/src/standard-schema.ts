import { z } from 'zod';

/**
 * A synchronous validator that implements [Standard Schema](https://standardschema.dev), such as one of valibot or
 * ArkType.
 */
export interface StandardSchema<Input = unknown, Output = Input> {
  /** The members that the standard defines. */
  readonly '~standard': {
    readonly version: 1;
    readonly validate: (value: unknown) => unknown;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

// `Piped` guides type inference for an input such as `isNew ? created : changed`. The compiler would otherwise infer
// `Input` and `Output` from one schema and refuse the other. When its candidates disagree, it prefers one from a
// parameter position, and the parameter of zod's `pipe` supplies a candidate that accepts every type.

/** Exists only as a type, which lets an input be one of several zod schemas. */
type Piped<Value> = { readonly pipe: (target: { readonly _zod: { readonly output: Value } }) => unknown };

/** Any {@link StandardSchema}, as the input of a function. */
export type Validator<Input, Output> =
  StandardSchema<Input, Output> | (StandardSchema<Input, Output> & Piped<Input> & Piped<Output>);

/** Allows any `Input` or `Output`. Without a constraint, the compiler refuses `mutation` as a `MutationDefiner`. */
export type AnyValue = unknown;

interface StandardIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[];
  /** Not in the standard, but valibot and ArkType name the expected type here. */
  readonly expected?: unknown;
}

/** Marks a schema that wraps another library's validator. @internal */
export const wrapperMark = Symbol.for('kimberlite.standardSchema');

/** The most issues that are kept, which is more than an error lists. */
const issuesMax = 100;

function report(issues: readonly StandardIssue[], context: z.RefinementCtx): void {
  let count = 0;
  for (const issue of issues.length > 0 ? issues : [{ message: 'Invalid input' }]) {
    // Keep every issue that expects one of these types, even beyond the limit. `parseInput` needs those issues to find
    // the JSON values to convert.
    const type = /\b(Date|bigint|Uint8Array)\b/.exec(String(issue.expected))?.[0].replace('Date', 'date');
    if (type === undefined && count++ >= issuesMax) continue;
    const { message } = issue;
    const path = Array.from(issue.path ?? [], (step) => (typeof step === 'object' ? step.key : step));
    context.addIssue(
      type ? { code: 'invalid_type', expected: type, path, message } : { code: 'custom', path, message },
    );
  }
}

/**
 * A definition's `input` is always a zod schema. Returns an invalid argument unchanged, for `defineFunctions` to
 * report. @internal
 */
export function asZodSchema<Input>(given: unknown): z.ZodType<unknown, Input> {
  const { safeParse, '~standard': standard } = (given ?? {}) as Partial<StandardSchema> & { safeParse?: unknown };
  if (typeof safeParse === 'function' || typeof standard?.validate !== 'function') return given as never;
  const schema = z.any().transform((input, context) => {
    const result = standard.validate(input) as { value?: unknown; issues?: readonly StandardIssue[] };
    if (result instanceof Promise) {
      result.catch(() => {});
      throw new TypeError("the input's validator returned a promise; use a synchronous schema");
    }
    return result.issues ? report(result.issues, context) : result.value;
  });
  return Object.assign(schema, { [wrapperMark]: true });
}
