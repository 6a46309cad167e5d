import { randomInt } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isRecord } from '@kimberlite/kernel';
import type { NamedCommand } from '@kimberlite/machine';
import { type LoadedMachine, nodeHasher } from '@kimberlite/node';
import {
  type FaultKind,
  type Invariants,
  machineFaultKinds,
  type MachineRunResult,
  runMachineSeed,
} from '@kimberlite/sim';
import { fail, UsageFailure } from '@kimberlite/tooling';
import { type Context, printJson } from '../context.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { requireModule } from '../machine-option.ts';
import { line } from '../terminal.ts';

export interface MachineSimFlags {
  readonly seed?: number;
  readonly runs?: number;
  readonly minutes?: number;
  readonly nodes?: number;
  readonly faults?: readonly FaultKind[];
  readonly json?: boolean;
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

async function simulationOf({ exports: { simulation } }: LoadedMachine): Promise<Simulation> {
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

function replayCommand(path: string, seed: number, { nodes, faults }: MachineSimFlags): string {
  const module = /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
  const pinned = `${nodes === undefined ? '' : ` --nodes ${nodes}`}${faults === undefined ? '' : ` --faults ${faults.join()}`}`;
  return `kimberlite sim --machine ${module} --seed ${seed}${pinned}`;
}

/** Runs seeds of an application's machine until the first failure. Returns the exit code. */
export async function simulateMachine(context: Context, path: string, flags: MachineSimFlags): Promise<0 | 1> {
  const { terminal } = context;
  const { nodes, faults, minutes } = flags;
  const unsupported = faults?.find((kind) => !machineFaultKinds.includes(kind));
  if (unsupported !== undefined) throw new UsageFailure(`The fault "${unsupported}" cannot be used with --machine.`);
  const program = await requireModule(context, path);
  const { commandsOf, invariants } = await simulationOf(program);
  const first = flags.seed ?? randomInt(2 ** 31);
  const runsMax =
    flags.runs ?? (minutes !== undefined ? Number.POSITIVE_INFINITY : flags.seed === undefined ? runsDefault : 1);
  const untilMs = performance.now() + (minutes ?? Number.POSITIVE_INFINITY) * 60_000;
  const abort = new AbortController();
  process.once('SIGINT', () => abort.abort());
  const progress = terminalReporter(terminal);
  const struck = new Set<FaultKind>();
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
      hasher: nodeHasher,
    });
    commands += last.acknowledged;
    for (const kind of last.faults) struck.add(kind);
    progress.progress(() => `${runs} runs, ${commands} commands`);
    await nextTurn();
  } while (last.failure === null && runs < runsMax && performance.now() < untilMs && !abort.signal.aborted);
  progress.endProgress();
  const failure = last.failure && { seed: last.seed, ...last.failure, replay: replayCommand(path, last.seed, flags) };
  if (flags.json === true) {
    const { traceHash } = last;
    printJson(context, {
      ok: failure === null,
      seed: first,
      runs,
      commands,
      faults: [...struck].sort(),
      traceHash,
      failure,
    });
  } else if (failure === null) {
    const counts = `${commands} commands, ${struck.size} kinds of fault`;
    line(terminal.out, `${terminal.colors.green('✓')} ${runs} runs passed (seeds ${first} to ${last.seed}), ${counts}`);
  } else {
    line(terminal.out, `${terminal.colors.red('✗')} seed ${failure.seed}: ${failure.kind}: ${failure.message}`);
    for (const request of failure.recent) line(terminal.out, `  ${request}`);
    line(terminal.out, `replay: ${failure.replay}`);
  }
  return failure === null ? 0 : 1;
}
