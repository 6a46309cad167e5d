import type { ConnectOptions } from '@kimberlite/client';
import type { Functions } from '@kimberlite/functions';
import { problemOfFunctions } from '@kimberlite/functions/runtime';
import type { AnyMachine } from '@kimberlite/machine';
import { problemOfMachine } from '@kimberlite/machine/runtime';

/** The options of `startDatabase` that apply to tables and machines alike. `timeoutMs` is that of `connect`. */
export interface TestNodeOptions extends Pick<ConnectOptions, 'timeoutMs'> {
  /**
   * Keeps the data here, so that a later start finds it. It must be missing, empty or from an earlier start.
   * @default the data stays in memory
   */
  readonly directory?: string | undefined;
  /** Origins of the web pages that may connect, such as `http://localhost:5173`. */
  readonly allowedOrigins?: readonly string[] | undefined;
  /**
   * Receives the node's log.
   * @default failures of the functions or the machine go to `console.error`, and the rest is discarded
   */
  readonly onLog?: (level: 'debug' | 'info' | 'warn' | 'error', message: string, fields: object) => void;
}

/** Options for a database of tables. `ints`, `nulls` and `onNotice` are those of `connect`. */
export interface TestDatabaseOptions extends TestNodeOptions, Pick<ConnectOptions, 'ints' | 'nulls' | 'onNotice'> {
  /** The application's functions, from `defineFunctions`. */
  readonly functions?: Functions | undefined;
  /**
   * Bytes of data that the node caches, at least 65,536.
   * @default half of the memory beyond 400 MiB
   */
  readonly cacheBytes?: number | undefined;
}

/** Options for a database that runs an application's machine. */
export interface TestMachineOptions<M extends AnyMachine> extends TestNodeOptions {
  /** The application's machine, from `defineMachine`. */
  readonly machine: M;
}

export type AnyOptions = TestDatabaseOptions & Partial<TestMachineOptions<AnyMachine>>;

const tableOptions = ['functions', 'ints', 'nulls', 'onNotice', 'cacheBytes'] as const;
const optionNames = ['directory', 'machine', 'allowedOrigins', 'onLog', 'timeoutMs', ...tableOptions];

const invalid = (problem: string): TypeError => new TypeError(`startDatabase: ${problem}.`);

function checkDefinition(name: string, value: unknown, problemOf: (value: unknown) => string | null): void {
  if (value === undefined) return;
  const isModule = typeof value === 'object' && value !== null && Reflect.get(value, Symbol.toStringTag) === 'Module';
  if (typeof value === 'string' || isModule) throw invalid(`${name} must be the module's default export; import it`);
  const problem = problemOf(value);
  if (problem !== null) throw invalid(`invalid ${name}: ${problem}`);
}

/**
 * Throws for an invalid or unknown option. If a misspelled `directory` were ignored, an empty database would start in
 * memory.
 */
export function checkOptions(options: AnyOptions): void {
  if (typeof options !== 'object' || options === null) throw invalid("pass an object, such as { directory: 'data' }");
  const unknown = Object.keys(options).find((name) => !optionNames.includes(name));
  if (unknown !== undefined) throw invalid(`${unknown} is not an option; valid options are ${optionNames.join(', ')}`);
  const { directory, functions, machine } = options;
  if (directory !== undefined && (typeof directory !== 'string' || directory === '')) {
    throw invalid('directory must be a path; omit it to keep the data in memory');
  }
  const forTables = tableOptions.find((name) => options[name] !== undefined);
  if (machine !== undefined && forTables !== undefined) {
    throw invalid(`${forTables} needs tables, which a machine replaces; pass either machine or ${forTables}`);
  }
  checkDefinition('functions', functions, problemOfFunctions);
  checkDefinition('machine', machine, problemOfMachine);
}
