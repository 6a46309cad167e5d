import { isName } from '@kimberlite/kernel';
import type { z } from 'zod';
import type { HandlerContext, PublicContext, QueryContext } from './context.ts';
import {
  type Calls,
  channelRulesOf,
  type FunctionOptions,
  type Functions,
  type Mutation,
  type MutationRole,
  type Query,
  type QueryRole,
  type Rejection,
  rejectionMark,
} from './definition.ts';
import { checkModuleOptions, type ModuleOptions, problemOfEdition, withEdition } from './editions.ts';
import { type GuardOptions, withGuard } from './guards.ts';
import { callSite, composeSync, type Extended, middlewareFor, type Rejections } from './middleware.ts';
import { problemOfPattern, shapeOfPattern } from './route-pattern.ts';
import { type AnyValue, asZodSchema, type Validator } from './standard-schema.ts';

// About the type parameter `Schema` below: another library's validator does not fit it, so the compiler falls back to
// its constraint, which is a zod schema of the same input and output.

/** Makes the compiler refuse an async handler. */
type Synchronous<Returned> = 0 extends 1 & Returned
  ? unknown
  : [Extract<Returned, PromiseLike<unknown>>] extends [never]
    ? unknown
    : 'a handler must be synchronous';

/** Defines mutations whose handlers run after some middleware. */
export interface MutationDefiner<Context, Rejected> {
  <
    Schema extends z.ZodType<Output, Input>,
    Returned,
    Role extends MutationRole = 'call',
    Public extends boolean = false,
    Input extends AnyValue = unknown,
    Output extends AnyValue = unknown,
    Denied extends Rejection | void = never,
  >(
    input: Schema | Validator<Input, Output>,
    handler: ((context: PublicContext<Context, Public>, input: z.output<Schema>) => Returned) & Synchronous<Returned>,
    options?: FunctionOptions<Role, Public> & GuardOptions<z.output<Schema>, Denied>,
  ): Mutation<z.input<Schema>, Returned | Rejected | NoInfer<Extract<Denied, Rejection>>, NoInfer<Role>>;
  /**
   * Adds a middleware, which runs before the handler. It returns members to add to the context, `reject(…)`, or
   * nothing.
   * @example
   * const userMutation = mutation.use(({ tx, caller }) => {
   *   const user = tx.table(users).get({ id: caller.id });
   *   return user === null ? reject('NoAccount') : { user };
   * });
   */
  use<Returned extends object | void>(
    middleware: ((context: PublicContext<Context>, input: unknown) => Returned) & Synchronous<Returned>,
  ): MutationDefiner<Extended<Context, Returned>, Rejected | Rejections<Returned>>;
  /** Adds a middleware whose declared context excludes visitors. */
  use<Returned extends object | void>(
    middleware: ((context: Context, input: unknown) => Returned) & Synchronous<Returned>,
  ): MutationDefiner<Extended<Context, Returned>, Rejected | Rejections<Returned>>;
}

/** Defines queries whose handlers run after some middleware. */
export interface QueryDefiner<Context, Rejected> {
  <
    Schema extends z.ZodType<Output, Input>,
    Returned,
    Role extends QueryRole = 'call',
    Public extends boolean = false,
    Input extends AnyValue = unknown,
    Output extends AnyValue = unknown,
    Denied extends Rejection | void = never,
  >(
    input: Schema | Validator<Input, Output>,
    handler: ((context: PublicContext<Context, Public>, input: z.output<Schema>) => Returned) & Synchronous<Returned>,
    options?: FunctionOptions<Role, Public> & GuardOptions<z.output<Schema>, Denied>,
  ): Query<z.input<Schema>, Returned | Rejected | NoInfer<Extract<Denied, Rejection>>, NoInfer<Role>>;
  /**
   * Adds a middleware, which runs before the handler. It returns members to add to the context, `reject(…)`, or
   * nothing.
   * @example
   * const userQuery = query.use(({ tx, caller }) => {
   *   const user = tx.table(users).get({ id: caller.id });
   *   return user === null ? reject('NoAccount') : { user };
   * });
   */
  use<Returned extends object | void>(
    middleware: ((context: PublicContext<Context>, input: unknown) => Returned) & Synchronous<Returned>,
  ): QueryDefiner<Extended<Context, Returned>, Rejected | Rejections<Returned>>;
  /** Adds a middleware whose declared context excludes visitors. */
  use<Returned extends object | void>(
    middleware: ((context: Context, input: unknown) => Returned) & Synchronous<Returned>,
  ): QueryDefiner<Extended<Context, Returned>, Rejected | Rejections<Returned>>;
}

/**
 * Defines a function that reads and writes as one serializable transaction. It commits once, but may run more than
 * once, so it should change nothing outside `tx`.
 * @example
 * const rename = mutation(z.object({ name: z.string() }), ({ tx, caller }, { name }) => {
 *   tx.table(users).update({ id: caller.id }, { name });
 * });
 */
export function mutation<
  Schema extends z.ZodType<Output, Input>,
  Returned,
  Role extends MutationRole = 'call',
  Public extends boolean = false,
  Input extends AnyValue = unknown,
  Output extends AnyValue = unknown,
  Denied extends Rejection | void = never,
>(
  input: Schema | Validator<Input, Output>,
  handler: ((context: PublicContext<HandlerContext, Public>, input: z.output<Schema>) => Returned) &
    Synchronous<Returned>,
  options: FunctionOptions<Role, Public> & GuardOptions<z.output<Schema>, Denied> = {},
): Mutation<z.input<Schema>, Returned | NoInfer<Extract<Denied, Rejection>>, NoInfer<Role>> {
  const access = accessOf('mutation', options, ['guard']);
  return {
    kind: 'mutation',
    input: asZodSchema(input),
    handler: withGuard('mutation', options, handler as Mutation<unknown, Returned>['handler']),
    site: callSite(),
    ...access,
  };
}
mutation.use = middlewareFor<MutationDefiner<HandlerContext, never>['use']>(mutation, composeSync);

/**
 * Defines a function that reads from one snapshot. Clients can follow its result with `live`.
 * @example
 * const me = query(z.object({}), ({ tx, caller }) => tx.table(users).get({ id: caller.id }));
 */
export function query<
  Schema extends z.ZodType<Output, Input>,
  Returned,
  Role extends QueryRole = Exclude<QueryRole, 'internal'>,
  Public extends boolean = false,
  Input extends AnyValue = unknown,
  Output extends AnyValue = unknown,
  Denied extends Rejection | void = never,
>(
  input: Schema | Validator<Input, Output>,
  handler: ((context: PublicContext<QueryContext, Public>, input: z.output<Schema>) => Returned) &
    Synchronous<Returned>,
  options: FunctionOptions<Role, Public> & GuardOptions<z.output<Schema>, Denied> = {},
): Query<z.input<Schema>, Returned | NoInfer<Extract<Denied, Rejection>>, NoInfer<Role>> {
  const access = accessOf('query', options, ['guard']);
  return {
    kind: 'query',
    input: asZodSchema(input),
    handler: withGuard('query', options, handler as Query<unknown, Returned>['handler']),
    site: callSite(),
    ...access,
  };
}
query.use = middlewareFor<QueryDefiner<QueryContext, never>['use']>(query, composeSync);

/**
 * Checks the options of a definition, which may also have `others`. A misspelt one would leave it open to every
 * token. @internal
 */
export function accessOf<Role>(
  kind: string,
  options: FunctionOptions<Role>,
  others: readonly string[] = [],
): Required<FunctionOptions<Role>> {
  const names = ['role', 'public', ...others];
  const unknown = Object.keys(options).find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new TypeError(`${kind}: ${unknown} is not an option; valid options are ${names.join(', ')}.`);
  const [role, isPublic] = [options.role ?? ('call' as Role), options.public ?? false];
  if (typeof isPublic !== 'boolean') throw new TypeError(`${kind}: public must be true or false.`);
  if (isPublic && role !== 'call')
    throw new TypeError(`${kind}: a public ${kind} cannot require the ${String(role)} role; remove public or role.`);
  return { role, public: isPublic };
}

/**
 * Return it from a handler to refuse the call. Nothing is written, and the caller receives the code and the details.
 * @example
 * if (item.count === 0) return reject('SoldOut', { sku });
 */
export function reject<const Code extends string, Details = undefined>(
  code: Code,
  details?: Details,
): Rejection<Code, NoInfer<Details>> {
  return { [rejectionMark]: true, code, details: details as Details };
}

const rolesByKind: Readonly<Record<string, readonly unknown[]>> = {
  mutation: ['call', 'write', 'admin', 'timer', 'internal'],
  query: ['call', 'read', 'write', 'admin', 'internal'],
  action: ['call', 'write', 'admin', 'internal'],
  route: ['call', 'read', 'write', 'admin'],
};

function problemOfFunction(name: string, definition: Functions[string] | null | undefined): string | null {
  if (name === 'toJSON' || name in Object.prototype) return 'its name is that of a method that every object may have';
  // Refuse the name `then`, because a client's `api` with that member would be taken for a promise.
  if (!isName(name) || name.startsWith('_') || name === 'then') {
    return 'its name must start with a letter, have at most 64 letters, digits and underscores, and not be "then"';
  }
  const roles = Object.hasOwn(rolesByKind, String(definition?.kind))
    ? rolesByKind[String(definition?.kind)]
    : undefined;
  if (definition == null || roles === undefined)
    return 'it must be the result of mutation(…), query(…), action(…) or route(…)';
  if (definition.kind === 'route') {
    const problem = problemOfPattern(definition.pattern);
    if (problem !== null) return problem;
  } else if (typeof definition.input?.safeParse !== 'function')
    return 'its first argument must be a zod schema or another Standard Schema';
  if (typeof definition.handler !== 'function') return 'its second argument must be a function';
  return roles.includes(definition.role) ? null : `its role must be one of ${roles.join(', ')}`;
}

/** Why the value is not the result of `defineFunctions`, or null. @internal */
export function problemOfFunctions(functions: unknown): string | null {
  if (typeof functions !== 'object' || functions === null || Array.isArray(functions))
    return 'expected an object of functions';
  const routes = new Map<string, string>();
  for (const [name, definition] of Object.entries(functions)) {
    const problem = problemOfFunction(name, definition);
    if (problem !== null) return `function ${JSON.stringify(name)} is invalid: ${problem}`;
    if (definition.kind !== 'route') continue;
    const shape = shapeOfPattern(definition.pattern);
    if (routes.has(shape)) return `the routes "${routes.get(shape)}" and "${name}" match the same requests; change one`;
    routes.set(shape, name);
  }
  const inboxes = Object.entries(functions).filter(([, definition]) => channelRulesOf(definition)?.isInbox === true);
  if (inboxes.length > 1) return `"${inboxes[0]?.[0]}" and "${inboxes[1]?.[0]}" are both inboxes; keep one`;
  return problemOfEdition(functions);
}

// The intersections let a program use `Parameters<typeof defineFunctions>[1]` as `ModuleOptions`.
/** What `modules.map(defineFunctions)` and the like pass after a module. It is ignored. */
type CallbackArguments = [index: number & ModuleOptions] | [key: (number | string) & ModuleOptions, all: object];

/**
 * Names an application's functions. Export the result as the module's default, and start the nodes with `--functions`.
 * @throws `TypeError` for an invalid name, definition or edition.
 * @example
 * export default defineFunctions({ rename, me }, { edition: '0.6' });
 */
export function defineFunctions<const F extends Functions, App = unknown>(
  functions: F & { [Name in keyof App]: App[Name] } & Record<string, Calls<NoInfer<App>>>,
  ...rest: [options?: ModuleOptions | undefined] | CallbackArguments
): F {
  const [options] = rest;
  const problem = problemOfFunctions(functions);
  if (problem !== null) throw new TypeError(`defineFunctions: ${problem}.`);
  checkModuleOptions(options);
  const marked = withEdition(functions, options?.edition);
  const editionProblem = problemOfEdition(marked);
  if (editionProblem !== null) throw new TypeError(`defineFunctions: ${editionProblem}.`);
  return marked;
}
