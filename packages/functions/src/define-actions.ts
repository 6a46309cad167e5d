import type { z } from 'zod';
import type { ActionContext, RouteContext, RouteHttpOptions } from './action-types.ts';
import { accessOf } from './define-functions.ts';
import type {
  ActionRole,
  AttemptLimits,
  DefinedAction,
  DefinedRoute,
  FunctionOptions,
  RouteRole,
} from './definition.ts';
import { callSite, composeAsync, type Extended, middlewareFor, type Rejections } from './middleware.ts';
import { type AnyValue, asZodSchema, type Validator } from './standard-schema.ts';

/** Who may call an action or a route, and how long it may run. */
export interface ActionOptions<Role> extends FunctionOptions<Role> {
  /**
   * Milliseconds after which an attempt fails, up to a day.
   * @default ten minutes
   */
  readonly timeoutMs?: number;
}

/** Defines actions whose handlers run after some middleware, which has added `More` to their context. */
export interface ActionDefiner<More, Rejected> {
  <
    Schema extends z.ZodType<Output, Input>,
    Returned,
    Role extends ActionRole = 'call',
    App = unknown,
    Input extends AnyValue = unknown,
    Output extends AnyValue = unknown,
  >(
    input: Schema | Validator<Input, Output>,
    handler: (context: ActionContext<App> & More, input: z.output<Schema>) => Returned,
    options?: ActionOptions<Role> & AttemptLimits,
  ): DefinedAction<z.input<Schema>, Awaited<Returned> | Rejected, NoInfer<Role>, App>;
  /**
   * Adds a middleware, which runs before the handler. It resolves with members to add to the context, `reject(…)`, or
   * nothing.
   * @example
   * const userAction = action.use(async ({ call }: ActionContext<typeof data>) => ({ user: await call('me') }));
   */
  use<Returned extends object | void, App = unknown>(
    middleware: (context: ActionContext<App> & More, input: unknown) => Returned,
  ): ActionDefiner<Extended<More, Awaited<Returned>>, Rejected | Rejections<Awaited<Returned>>>;
}

const timeoutMsDefault = 600_000;
const timeoutMsMax = 86_400_000;

function settingsOf<Role>(
  kind: string,
  options: ActionOptions<Role>,
  others: readonly string[] = [],
): Required<ActionOptions<Role>> {
  const { timeoutMs = timeoutMsDefault } = options;
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1 || timeoutMs > timeoutMsMax)
    throw new TypeError(`${kind}: timeoutMs is ${String(timeoutMs)}; pass an integer from 1 to ${timeoutMsMax}.`);
  return { timeoutMs, ...accessOf(kind, options, ['timeoutMs', ...others]) };
}

/** The lowest allowed `perSecond`, which is about one attempt in eleven days. */
const perSecondMin = 0.000_001;

function limitsOf({ concurrency, perSecond }: AttemptLimits): AttemptLimits {
  if (concurrency !== undefined && !(Number.isInteger(concurrency) && concurrency >= 1))
    throw new TypeError(`action: concurrency is ${String(concurrency)}; pass an integer of at least 1.`);
  if (perSecond !== undefined && !(Number.isFinite(perSecond) && perSecond >= perSecondMin))
    throw new TypeError(`action: perSecond is ${String(perSecond)}; pass a finite number of at least ${perSecondMin}.`);
  return { ...(concurrency && { concurrency }), ...(perSecond && { perSecond }) };
}

/**
 * Defines an asynchronous function that may use the network, and reaches data through `call`. A client can await it,
 * and a mutation can start it with `tx.start`.
 * @example
 * const charge = action(z.object({ id: z.int() }), async ({ call, runId, signal }, { id }) => {
 *   await fetch(provider, { method: 'POST', headers: { 'Idempotency-Key': runId }, signal });
 *   await call('markPaid', { id });
 * });
 */
export function action<
  Schema extends z.ZodType<Output, Input>,
  Returned,
  Role extends ActionRole = 'call',
  App = unknown,
  Input extends AnyValue = unknown,
  Output extends AnyValue = unknown,
>(
  input: Schema | Validator<Input, Output>,
  handler: (context: ActionContext<App>, input: z.output<Schema>) => Returned,
  options: ActionOptions<Role> & AttemptLimits = {},
): DefinedAction<z.input<Schema>, Awaited<Returned>, NoInfer<Role>, App> {
  const settings = settingsOf('action', options, ['concurrency', 'perSecond']);
  return {
    kind: 'action',
    input: asZodSchema(input),
    handler,
    site: callSite(),
    ...settings,
    ...limitsOf(options),
  } as never;
}
action.use = middlewareFor<ActionDefiner<unknown, never>['use']>(action, composeAsync);

const isOrigin = (value: unknown): boolean =>
  typeof value === 'string' && /^[a-z][a-z\d+.-]*:\/\/[^\s/*?#A-Z]+$/.test(value);

const httpOptions: Record<keyof RouteHttpOptions, readonly [isValid: (value: unknown) => boolean, wanted: string]> = {
  bodyBytesMax: [(value) => Number.isSafeInteger(value) && Number(value) > 0, 'a positive integer'],
  origins: [
    (value) => value === '*' || (Array.isArray(value) && value.every(isOrigin)),
    "'*' or a list such as ['https://shop.example']",
  ],
  tenantParameter: [(value) => typeof value === 'boolean', 'true or false'],
  paced: [(value) => typeof value === 'boolean', 'true or false'],
  exactLength: [(value) => typeof value === 'boolean', 'true or false'],
};

function routeSettingsOf(options: ActionOptions<RouteRole> & RouteHttpOptions): object {
  for (const [name, [isValid, wanted]] of Object.entries(httpOptions)) {
    const value: unknown = Reflect.get(options, name);
    if (value !== undefined && !isValid(value))
      throw new TypeError(`route: ${name} is ${String(value)}; pass ${wanted}.`);
  }
  return { ...options, ...settingsOf('route', options, Object.keys(httpOptions)) };
}

/**
 * Defines a handler for HTTP requests to the nodes' client port. The pattern is a method or `ALL`, and a path in which
 * `:name` matches one segment and a final `*` the rest.
 * @example
 * const hello = route('GET /hello/:name', ({ params }) => new Response(`Hello, ${params.name}`), { public: true });
 */
export function route<const Pattern extends string, App = unknown>(
  pattern: Pattern,
  handler: (context: RouteContext<App, NoInfer<Pattern>>, request: Request) => Response | Promise<Response>,
  options: ActionOptions<RouteRole> & RouteHttpOptions = {},
): DefinedRoute<App> {
  return { kind: 'route', pattern, handler, site: callSite(), ...routeSettingsOf(options) } as never;
}
