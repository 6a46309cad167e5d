import { encodeValue } from '@kimberlite/client/internal';
import { isName } from '@kimberlite/kernel';
import type { TypesOf } from '../action-types.ts';
import type { NameOfKind } from '../checked.ts';
import type { Functions } from '../definition.ts';
import { nextCronTime } from '../runtime/cron/cron.ts';
import { parseInput } from '../runtime/input/parse-input.ts';
import { cronsKind, cronsMax, type DeclaredCall } from '../runtime/cron/declared-crons.ts';

/** When a cron job runs. */
export interface CronTiming {
  /** A schedule such as `'0 3 * * MON'`. A sixth field in front gives seconds. */
  readonly cron: string;
  /**
   * An IANA time zone, such as `'Europe/Berlin'`.
   * @default 'UTC'
   */
  readonly timeZone?: string;
}

/** The `input` of a cron job, which is optional if its mutation needs none. */
export type CronInput<Input> = undefined extends Input
  ? { readonly input?: Input }
  : Record<never, never> extends Input
    ? { readonly input?: Input }
    : { readonly input: Input };

/** A schedule, and the mutation of `App` that it calls. */
export type CronJob<App> = {
  [Name in NameOfKind<App, 'mutation'>]: CronTiming & { readonly mutation: Name } & CronInput<
      TypesOf<App[Name]>['input']
    >;
}[NameOfKind<App, 'mutation'>];

/** What `defineCrons` returns. It is JSON data. */
export interface Crons {
  /** Tells it from any other export named `crons`. */
  readonly kind: 'kimberlite.crons';
  /** The checked jobs by name. */
  readonly jobs: Readonly<Record<string, CronTiming>>;
}

type AnyJob = CronTiming & { readonly mutation: string; readonly input?: unknown };

function callOf(functions: Functions, job: AnyJob): DeclaredCall {
  const { cron, timeZone = 'UTC', mutation: name, input: given, ...others } = job ?? {};
  if (typeof cron !== 'string' || typeof timeZone !== 'string' || Object.keys(others).length > 0)
    throw new Error('pass { cron, mutation }, and optionally timeZone and input');
  const target = functions[name];
  if (target?.kind !== 'mutation') throw new Error(`the module has no mutation named "${name}"`);
  const input = encodeValue(given);
  const parsed = parseInput(target.input, input);
  if (!parsed.ok) throw new Error(`"${name}" would refuse its ${parsed.error.message}`);
  if (nextCronTime(cron, Date.now() * 1000, timeZone) === null) throw new Error(`"${cron}" is never due`);
  return { name, input, cron, timeZone };
}

/**
 * Declares a module's cron jobs. Export the result as `crons`; `migrate`, `dev` and `deploy` then keep one timer for
 * each job.
 * @throws `TypeError` for an invalid name, schedule, mutation or input.
 * @example
 * export const crons = defineCrons(app, { nightly: { cron: '0 3 * * *', mutation: 'purge', input: { days: 30 } } });
 */
export function defineCrons<App extends Functions>(
  functions: App,
  jobs: Readonly<Record<string, CronJob<NoInfer<App>>>>,
): Crons {
  if (typeof jobs !== 'object' || jobs === null || Object.keys(jobs).length > cronsMax)
    throw new TypeError(`defineCrons: pass the module's functions, and an object of at most ${cronsMax} jobs.`);
  const calls = Object.entries(jobs).map(([name, job]) => {
    try {
      if (!isName(name))
        throw new Error('its name must have at most 64 letters, digits and underscores, and no digit first');
      return [name, callOf(functions, job)] as const;
    } catch (error) {
      throw new TypeError(`defineCrons: job ${JSON.stringify(name)} is invalid: ${(error as Error).message}.`);
    }
  });
  return { kind: cronsKind, jobs: Object.fromEntries(calls) };
}
