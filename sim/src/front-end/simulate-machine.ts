import { isRecord } from '@kimberlite/kernel';
import type { NamedCommand } from '@kimberlite/machine';
import { fail, type Reporter } from '@kimberlite/tooling';
import { type ApplicationRunResult, type Invariants, runMachineSeed } from '../index.ts';
import { type ApplicationCampaign, type ApplicationReport, runApplicationCampaign } from './application-campaign.ts';
import { platformHasher } from './platform-hasher.ts';

/** A loaded state machine, with all exports of its module. */
type MachineModule = Parameters<typeof runMachineSeed>[1]['program'] & {
  readonly exports: Readonly<Record<string, unknown>>;
};

interface Simulation {
  /** Returns a source of the commands of one seed. */
  readonly commandsOf: (seed: number) => () => NamedCommand;
  readonly invariants: Invariants;
}

/** Commands generated at a time. */
const sampleSize = 256;

const invalid = (problem: string): Error =>
  fail(
    'MachineInvalid',
    `${problem}.`,
    'Write: export const simulation = { commands: (fc) => fc.record({ type: … }), invariants: { … } };',
  );

async function simulationOf({ exports: { simulation } }: MachineModule): Promise<Simulation> {
  const { commands, invariants = {} } = isRecord(simulation) ? simulation : { commands: null };
  if (typeof commands !== 'function') throw invalid('The module exports no `simulation` with a `commands` function');
  if (!isRecord(invariants) || Object.values(invariants).some((each) => typeof each !== 'function')) {
    throw invalid('simulation.invariants must be an object of functions');
  }
  const fc = await import('fast-check');
  const sampler = (): ((seed: number) => unknown[]) => {
    const arbitrary = commands(fc);
    return (seed) => fc.sample(arbitrary, { seed, numRuns: sampleSize });
  };
  let sample: (seed: number) => unknown[];
  try {
    sample = sampler();
    if (!sample(0).every((command) => isRecord(command) && typeof command['type'] === 'string')) {
      throw new TypeError('a generated value has no `type`');
    }
  } catch (error) {
    throw invalid(`simulation.commands must return a fast-check arbitrary of commands: ${String(error)}`);
  }
  const commandsOf = (seed: number): (() => NamedCommand) => {
    let [waiting, round] = [[] as unknown[], 0];
    return () => {
      if (waiting.length === 0) waiting = sample((Math.imul(seed, 7919) + round++) | 0);
      return waiting.pop() as NamedCommand;
    };
  };
  return { commandsOf, invariants: invariants as Invariants };
}

/** Runs seeds of the state machine at `path` until the first failure. */
export function simulateMachine(
  path: string,
  load: (path: string) => Promise<MachineModule>,
  flags: ApplicationCampaign,
  reporter: Reporter,
  signal: AbortSignal,
): Promise<ApplicationReport> {
  const prepare = async (): Promise<(seed: number) => ApplicationRunResult> => {
    const program = await load(path);
    const { commandsOf, invariants } = await simulationOf(program);
    const shared = { program, invariants, nodes: flags.nodes, faults: flags.faults, hasher: platformHasher };
    return (seed) => runMachineSeed(seed, { nextCommand: commandsOf(seed), ...shared });
  };
  return runApplicationCampaign({ flag: '--machine', path }, prepare, flags, reporter, signal);
}
