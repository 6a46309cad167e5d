import { randomInt } from 'node:crypto';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { isRecord } from '@kimberlite/kernel';
import type { NamedCommand } from '@kimberlite/machine';
import { fail, type Reporter, UsageFailure } from '@kimberlite/tooling';
import { type FaultKind, type Invariants, machineFaultKinds, type MachineRunResult, runMachineSeed } from '../index.ts';
import { platformHasher } from './platform-hasher.ts';

/** A loaded state machine, with all exports of its module. */
type MachineModule = Parameters<typeof runMachineSeed>[1]['program'] & {
  readonly exports: Readonly<Record<string, unknown>>;
};

export interface MachineReport {
  readonly ok: boolean;
  /** The first seed. */
  readonly seed: number;
  readonly runs: number;
  readonly commands: number;
  readonly faults: readonly FaultKind[];
  /** Of the last run. */
  readonly traceHash: string;
  readonly failure:
    | (NonNullable<MachineRunResult['failure']> & { readonly seed: number; readonly replay: string })
    | null;
}

export interface MachineCampaign {
  readonly seed?: number;
  readonly runs?: number;
  readonly minutes?: number;
  readonly nodes?: number;
  readonly faults?: readonly FaultKind[];
}

interface Simulation {
  /** Returns a source of the commands of one seed. */
  readonly commandsOf: (seed: number) => () => NamedCommand;
  readonly invariants: Invariants;
}

const runsDefault = 20;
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

function replayCommand(path: string, seed: number, { nodes, faults }: MachineCampaign): string {
  const module = /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
  const pinned = `${nodes === undefined ? '' : ` --nodes ${nodes}`}${faults === undefined ? '' : ` --faults ${faults.join()}`}`;
  return `kimberlite sim --machine ${module} --seed ${seed}${pinned}`;
}

/** Runs seeds of the state machine at `path` until the first failure. */
export async function simulateMachine(
  path: string,
  load: (path: string) => Promise<MachineModule>,
  flags: MachineCampaign,
  reporter: Reporter,
  signal: AbortSignal,
): Promise<MachineReport> {
  const { nodes, faults, minutes } = flags;
  const unsupported = faults?.find((kind) => !machineFaultKinds.includes(kind));
  if (unsupported !== undefined) throw new UsageFailure(`The fault "${unsupported}" cannot be used with --machine.`);
  const program = await load(path);
  const { commandsOf, invariants } = await simulationOf(program);
  const first = flags.seed ?? randomInt(2 ** 31);
  const runsMax =
    flags.runs ?? (minutes !== undefined ? Number.POSITIVE_INFINITY : flags.seed === undefined ? runsDefault : 1);
  const untilMs = performance.now() + (minutes ?? Number.POSITIVE_INFINITY) * 60_000;
  const injected = new Set<FaultKind>();
  let [runs, commands] = [0, 0];
  let last: MachineRunResult;
  do {
    const seed = first + runs++;
    last = runMachineSeed(seed, {
      program,
      nextCommand: commandsOf(seed),
      invariants,
      nodes,
      faults,
      hasher: platformHasher,
    });
    commands += last.acknowledged;
    for (const kind of last.faults) injected.add(kind);
    reporter.progress(() => `${runs} runs, ${commands} commands`);
    await nextIteration();
  } while (last.failure === null && runs < runsMax && performance.now() < untilMs && !signal.aborted);
  reporter.endProgress();
  const failure = last.failure && { seed: last.seed, ...last.failure, replay: replayCommand(path, last.seed, flags) };
  return {
    ok: failure === null,
    seed: first,
    runs,
    commands,
    faults: [...injected].sort(),
    traceHash: last.traceHash,
    failure,
  };
}
