// Checks what a module exports. Its types are not checked when it loads, and a misspelt key would drop a check in
// silence.
import type { Workload } from '@kimberlite/client/workload';
import { describe } from './context.ts';

/** The number of users is limited, because each has connections of its own. */
export const usersMax = 1000;

export interface ShapeProblem {
  readonly problem: string;
  /** The key of the workload object that has the problem. The error cites its line in the source. */
  readonly key: string;
}

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  Object.prototype.toString.call(value) === '[object Object]';

/** Excludes generator functions, which would return without running. */
const isFunction = (value: unknown): boolean =>
  typeof value === 'function' && !/Generator/.test(value.constructor.name);

type Rule = readonly [expected: string, accepts: (value: unknown) => boolean];

const rules: Readonly<Record<keyof Workload, Rule>> = {
  users: [
    `an integer from 1 to ${usersMax}`,
    (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= usersMax,
  ],
  authPath: ['a path such as /api/auth', (value) => typeof value === 'string' && value.startsWith('/')],
  setup: ['a function', isFunction],
  start: ['a function', isFunction],
  step: ['a function', isFunction],
  invariants: ['an object of functions by name', isRecord],
  finalInvariants: ['an object of functions by name', isRecord],
};
const required = ['step', 'invariants'];

export function shapeProblem(workload: unknown): ShapeProblem | null {
  if (!isRecord(workload))
    return {
      key: '',
      problem: `the workload's default export is ${describe(workload)}; write \`export default defineWorkload({ step, invariants })\``,
    };
  const stray = Object.keys(workload).find((key) => !Object.hasOwn(rules, key));
  if (stray !== undefined)
    return {
      key: stray,
      problem: `the workload has the unknown key "${stray}"; its keys are ${Object.keys(rules).join(', ')}`,
    };
  for (const [key, [expected, accepts]] of Object.entries(rules)) {
    const value = workload[key];
    if (value === undefined ? required.includes(key) : !accepts(value))
      return { key, problem: `the workload's ${key} must be ${expected}, but is ${describe(value)}` };
  }
  const names = new Set<string>();
  for (const [key, check] of [workload['invariants'], workload['finalInvariants']].flatMap((each) =>
    Object.entries(each ?? {}),
  )) {
    if (!isFunction(check))
      return { key, problem: `the invariant "${key}" must be a function, but is ${describe(check)}` };
    if (names.has(key)) return { key, problem: `two invariants are named "${key}"; rename one` };
    names.add(key);
  }
  return null;
}

/** Throws unless `options` is an object with only these keys. */
export function checkKeys(what: string, options: unknown, keys: readonly string[]): void {
  if (!isRecord(options))
    throw new TypeError(`${what} must be an object with ${keys.join(', ')}, but is ${describe(options)}`);
  const stray = Object.keys(options).find((key) => !keys.includes(key));
  if (stray !== undefined)
    throw new TypeError(`${what} has the unknown key "${stray}"; its keys are ${keys.join(', ')}`);
}

/** The line on which the source probably defines a key of the workload, or else that of its export. */
export function lineOf(source: string, key: string): number {
  const lines = source.split('\n');
  const exported = Math.max(
    0,
    lines.findIndex((line) => /\bdefineWorkload\s*[<(]|\bexport default\b/.test(line)),
  );
  const pattern = new RegExp(`(^\\s*|[{,]\\s*|async\\s+)['"]?${key.replace(/\W/g, '\\$&')}['"]?\\s*[:(,}]`);
  const matches = key === '' ? [] : lines.flatMap((line, index) => (pattern.test(line) ? index : []));
  return 1 + (matches.find((index) => index >= exported) ?? matches[0] ?? exported);
}
