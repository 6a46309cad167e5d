import { randomU32, seedRandom } from '@kimberlite/base';
import { checkDefinition, creationCommands, type TableDefinition } from '@kimberlite/client/internal';
import type { Functions } from '@kimberlite/functions';
import { vmSandbox } from '@kimberlite/functions/runtime';
import { type CommandInput, isRecord } from '@kimberlite/kernel';
import { fail, type Reporter } from '@kimberlite/tooling';
import type * as FastCheck from 'fast-check';
import { applicationTenant, type FunctionCounts } from '../custom/function-checks.ts';
import {
  type FunctionsRunOptions,
  type FunctionsRunResult,
  type InputSources,
  runFunctionsSeed,
} from '../custom/run-functions.ts';
import { epochUs } from '../environment/clock.ts';
import { type ApplicationCampaign, type ApplicationReport, runApplicationCampaign } from './application-campaign.ts';
import { InputGenerator } from './generate-input.ts';
import { platformHasher } from './platform-hasher.ts';
import { seeded, withSeededGlobals } from './seeded-globals.ts';

/** A loaded module of functions, with all of its exports. */
interface FunctionsModule {
  readonly functions: Functions;
  readonly exports: Readonly<Record<string, unknown>>;
}

export interface FunctionsReport extends ApplicationReport {
  /** By name: how the function's runs ended, over all seeds. */
  readonly functions: Readonly<Record<string, FunctionCounts>>;
}

type Simulation = Pick<FunctionsRunOptions, 'functions' | 'schema' | 'setup' | 'invariants' | 'inputFor'>;

/** Inputs that are generated for one call until the schema accepts one. */
const attemptsMax = 30;
/**
 * After this many calls in a row for which no valid input could be generated, the simulation stops and asks that the
 * module supply its own inputs.
 */
const missesMax = 10;
/** The time limit of a handler. It is far above a node's, so that a busy machine does not change a run. */
const handlerTimeoutMs = 5_000;

const invalid = (problem: string, example: string): Error =>
  fail('FunctionsInvalid', `${problem}.`, `Write: export const ${example};`);

function functionsIn<F>(value: unknown, name: string, example: string): Readonly<Record<string, F>> {
  if (value === undefined) return {};
  if (isRecord(value) && Object.values(value).every((each) => typeof each === 'function'))
    return value as Record<string, F>;
  throw invalid(`\`${name}\` must be an object of functions`, `${name} = ${example}`);
}

function tablesOf(tables: unknown): { definitions: readonly TableDefinition[]; schema: CommandInput[] } {
  const example = 'tables = [stock, orders]';
  if (typeof tables !== 'object' || tables === null) throw invalid('The module exports no `tables`', example);
  try {
    const definitions = Object.values(tables).map((each) => checkDefinition(each, 'tables'));
    return { definitions, schema: creationCommands(applicationTenant, definitions) };
  } catch (error) {
    throw invalid(`\`tables\` is invalid: ${(error as Error).message.replace(/\.$/, '')}`, example);
  }
}

function simulationOf({ functions, exports }: FunctionsModule, fc: typeof FastCheck): Simulation {
  const { definitions, schema } = tablesOf(exports['tables']);
  const { setup = () => {} } = exports;
  if (typeof setup !== 'function') throw invalid('`setup` must be a function', 'setup = ({ tx }) => { … }');
  const invariants = functionsIn<Simulation['invariants'][string]>(
    exports['invariants'],
    'invariants',
    '{ name: ({ tx }) => … }',
  );
  const inputs = functionsIn<(library: typeof fc) => FastCheck.Arbitrary<unknown>>(
    exports['inputs'],
    'inputs',
    '{ name: (fc) => fc.record({ … }) }',
  );
  const unknown = Object.keys(inputs).find((name) => !Object.hasOwn(functions, name));
  if (unknown !== undefined)
    throw fail('FunctionsInvalid', `\`inputs\` has "${unknown}", which is not a function of the module.`);
  if (!Object.values(functions).some(({ kind, role }) => kind === 'mutation' && role !== 'timer'))
    throw fail(
      'FunctionsInvalid',
      'The module has no mutation that a client may call, so there is nothing to simulate.',
    );

  const misses = new Map<string, number>();
  const inputFor = (name: string, sources: InputSources): { value: unknown } | null => {
    const { input } = functions[name] as Extract<Functions[string], { kind: 'mutation' | 'query' }>;
    const arbitrary = Object.hasOwn(inputs, name) ? inputs[name] : undefined;
    const generator = new InputGenerator(fc, definitions, sources);
    let problem = '';
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      try {
        const seed = randomU32(sources.random);
        const value = arbitrary ? fc.sample(arbitrary(fc), { seed, numRuns: 1 })[0] : generator.value(input);
        const { error } = input.safeParse(value);
        if (error === undefined) {
          misses.delete(name);
          return { value };
        }
        problem = error.issues.map(({ path, message }) => `${['input', ...path].join('.')}: ${message}`)[0] ?? '';
      } catch (error) {
        problem = String(error);
      }
    }
    misses.set(name, (misses.get(name) ?? 0) + 1);
    if ((misses.get(name) ?? 0) < missesMax) return null;
    throw invalid(
      `No valid input for "${name}" was generated (${problem})`,
      `inputs = { ${name}: (fc) => fc.record({ … }) }`,
    );
  };
  return { functions, schema, setup: setup as Simulation['setup'], invariants, inputFor };
}

function runSeed(seed: number, simulation: Simulation, { nodes, faults }: ApplicationCampaign): FunctionsRunResult {
  const sandbox = vmSandbox();
  let unusable: unknown;
  const options: FunctionsRunOptions = {
    ...simulation,
    inputFor: (name, sources) => {
      try {
        return simulation.inputFor(name, sources);
      } catch (error) {
        // Remember an error from generating inputs, or it would be reported as a failure of the cluster.
        throw (unusable = error);
      }
    },
    nodes,
    faults,
    hasher: platformHasher,
    runLimited: (work) => (sandbox.run(work, handlerTimeoutMs) === 'done' ? 'done' : 'timed-out'),
    useClock: (clock) => {
      seeded.nowMs = clock;
    },
  };
  seeded.random = seedRandom(seed);
  const result = runFunctionsSeed(seed, options);
  if (unusable !== undefined) throw unusable;
  return result;
}

/** Runs seeds of the functions at `path` until the first failure. */
export async function simulateFunctions(
  path: string,
  load: (path: string) => Promise<FunctionsModule>,
  flags: ApplicationCampaign,
  reporter: Reporter,
  signal: AbortSignal,
): Promise<FunctionsReport> {
  const fc = await import('fast-check');
  const totals = new Map<string, FunctionCounts>();
  const run = async (seed: number): Promise<FunctionsRunResult> => {
    // Each seed loads the module again, so that its variables do not depend on the seeds before.
    const { names, result } = await withSeededGlobals(async () => {
      Object.assign(seeded, { random: seedRandom(seed), nowMs: () => epochUs / 1000 });
      const simulation = simulationOf(await load(path), fc);
      // Actions and routes use the real network, so they are not simulated.
      const names = Object.entries(simulation.functions).flatMap(([name, { kind }]) =>
        kind === 'mutation' || kind === 'query' ? name : [],
      );
      return { names, result: runSeed(seed, simulation, flags) };
    });
    for (const name of names) {
      const { succeeded, rejected, ...before } = totals.get(name) ?? { succeeded: 0, rejected: 0 };
      const counts = result.counts.get(name) ?? { succeeded: 0, rejected: 0 };
      totals.set(name, {
        ...before,
        ...counts,
        succeeded: succeeded + counts.succeeded,
        rejected: rejected + counts.rejected,
      });
    }
    return result;
  };
  const report = await runApplicationCampaign({ flag: '--functions', path }, async () => run, flags, reporter, signal);
  return { ...report, functions: Object.fromEntries(totals) };
}
