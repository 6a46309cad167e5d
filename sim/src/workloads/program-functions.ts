import { createKernelStateMachine, type KernelStateMachine } from '@kimberlite/adapter';
import { type Hasher, type RandomState, randomChance, randomInt, randomPick, randomU32 } from '@kimberlite/base';
import {
  defineFunctions,
  type Functions,
  type MutationContext,
  mutation,
  type QueryTransaction,
  query,
  reject,
  z,
} from '@kimberlite/functions';
import { FunctionRunner, type SegmentReads, withFunctions } from '@kimberlite/functions/runtime';
import type { Fail } from '../checkers/checker.ts';
import type { SimulatedStateMachine } from '../environment/cluster.ts';
import { SimSandbox } from '../environment/sandbox.ts';
import type { Scheduler } from '../environment/scheduler.ts';
import {
  type Item,
  isRead,
  itemTable,
  numbersOf,
  type Program,
  programInbox,
  queryOf,
  type ReadStep,
  repeatsForMs,
  type ScheduleStep,
  type Trace,
  traceRow,
  traceTable,
  valueToWrite,
  type WriteStep,
} from './programs.ts';
import { accountFunctions } from './accounts.ts';
import { actionFunctions } from './actions.ts';
import { channelFunctions } from './channel-functions.ts';
import { ranOnStaleFork } from './check-forks.ts';
import { gatewayFunctions } from './gateway-functions.ts';
import { projectFunctions } from './project-functions.ts';
import { type Deployments, ticketFunctions, ticketTable } from './ticket-functions.ts';
import { ticketTenant } from './tickets.ts';
import { type ProposedOp, systemClient } from '@kimberlite/vsr';
import { type KernelState, namedKey } from '@kimberlite/kernel';

/**
 * The share of requests that are deliberately attributed to the wrong tenant when the primary batches them. It applies
 * in half of the boots.
 */
const wrongGroupRate = 0.3;
/**
 * The share of ops whose mutations deliberately run on the older state that the previous op's mutations saw. It applies
 * in the same boots as `wrongGroupRate`.
 */
const laggingRate = 0.3;
/**
 * The `inlineWorkMax` of half of the boots. A query function is then suspended after each query, as if its tables were
 * large.
 */
const oneQueryWork = 1;
/**
 * A broken release has no functions. After a boot, and after each rollback of such a release, the replica loads one
 * with the chance `rate`. It does so within `afterUsMax`, and keeps it for up to `forUsMax`.
 */
const badRelease = { rate: 0.6, afterUsMax: 2_000_000, forUsMax: 400_000 } as const;

function read(tx: QueryTransaction, step: ReadStep): number[][] {
  const items = tx.table(itemTable);
  if (step.type !== 'get') return numbersOf(items.query(queryOf(step) as object).rows);
  const row = items.get({ id: step.id });
  return numbersOf(row === null ? [] : [row]);
}

/** Returns what the write has read, if anything. */
function write({ tx }: MutationContext, step: WriteStep, value: number): number[][] | void {
  const items = tx.table<Item>(itemTable);
  switch (step.type) {
    case 'put':
      return void items.upsert({ id: step.id, shelf: step.shelf, value });
    case 'insert':
      return void items.insert({ id: step.id, shelf: step.shelf, value });
    case 'remove':
      return void items.delete({ id: step.id });
    case 'add':
      return numbersOf([items.increment({ id: step.id }, { value }, { returning: true }).row]);
    case 'clear':
      return [[items.deleteWhere({ shelf: step.shelf }).count]];
  }
}

function schedule({ tx, now }: MutationContext, { timer, timing, ms, program }: ScheduleStep): void {
  const when = { once: { afterMs: ms }, interval: { everyMs: ms }, cron: { cron: '* * * * * *' } }[timing];
  tx.schedule(timer, when, 'tick', {
    timer,
    program,
    untilMs: timing === 'once' ? null : now.getTime() + repeatsForMs,
  });
}

function functionsOf(random: RandomState, sandbox: SimSandbox): Functions {
  const program = z.custom<Program>();

  const run = (context: MutationContext, given: Program): { trace: Trace; isRejected: boolean } => {
    const seen: number[][][] = [];
    const trace = { program: given, salt: randomU32(random), seen };
    for (const step of given.steps) {
      sandbox.mayTerminate();
      if (step.type === 'reject-if-odd') {
        if (seen.flat().length % 2 === 1) return { trace, isRejected: true };
      } else if (step.type === 'throw-if-odd') {
        if (seen.flat().length % 2 === 1) throw new Error('the number of rows is odd');
      } else if (step.type === 'send') context.tx.send(programInbox, valueToWrite(trace));
      else if (step.type === 'cancel') context.tx.cancel(step.timer);
      else if (step.type === 'schedule') schedule(context, step);
      else {
        const found = isRead(step) ? read(context.tx, step) : write(context, step, valueToWrite(trace));
        if (found !== undefined) seen.push(found);
      }
    }
    return { trace, isRejected: false };
  };

  return defineFunctions({
    run: mutation(program, (context, given) => {
      const { trace, isRejected } = run(context, given);
      return isRejected ? reject('Odd', trace) : trace;
    }),
    tick: mutation(
      z.object({ timer: z.string(), program, untilMs: z.number().nullable() }),
      (context, { timer, program: given, untilMs }) => {
        context.tx.table(traceTable).upsert(traceRow({ timer, ...run(context, given).trace }));
        if (untilMs !== null && context.now.getTime() >= untilMs) context.tx.cancel(timer);
      },
      { role: 'timer' },
    ),
    look: query(program, ({ tx }, given): Trace => {
      return { program: given, salt: 0, seen: given.steps.filter(isRead).map((step) => read(tx, step)) };
    }),
  });
}

export interface ProgramMachineOptions {
  readonly random: RandomState;
  readonly scheduler: Scheduler;
  readonly hasher: Hasher;
  readonly reads: () => SegmentReads;
  /** Whether the clients have stopped. */
  readonly isCalm: () => boolean;
  readonly deployments: Deployments;
  /** Whether the module has the functions of channels. They would change the traces of runs that list the functions. */
  readonly hasChannels?: boolean;
  readonly fail?: Fail;
}

/** May load a module without any function for a moment, and then rolls it back. */
function planBadRelease(runner: FunctionRunner, load: () => void, options: ProgramMachineOptions): void {
  const { random, scheduler, isCalm } = options;
  if (!randomChance(random, badRelease.rate)) return;
  const forUs = randomInt(random, 1, badRelease.forUsMax);
  scheduler.after(randomInt(random, 1, badRelease.afterUsMax), () => {
    if (isCalm()) return;
    runner.load({});
    scheduler.after(forUs, () => {
      load();
      planBadRelease(runner, load, options);
    });
  });
}

/** Counts the tables except that of the tickets, which comes and goes. */
const lastingTables = ({ tables }: KernelState): number =>
  tables.size - Number(tables.has(namedKey(ticketTenant, ticketTable)));

const checkingForks = (machine: KernelStateMachine, { fail }: ProgramMachineOptions): KernelStateMachine => ({
  ...machine,
  expand: (state, op) => {
    const bodies = machine.expand?.(state, op) ?? [];
    if (ranOnStaleFork(machine, state, op, bodies)) fail?.('performance', `op ${op.op} ran on a stale fork`);
    return bodies;
  },
});

/**
 * The table kernel with the workloads' functions. Each boot draws how slow its handlers are, and how often they are
 * terminated.
 */
export function machineWithPrograms(options: ProgramMachineOptions): SimulatedStateMachine {
  const { random, hasher, reads, isCalm, deployments } = options;
  const sandbox = new SimSandbox(random, {
    slowRate: randomPick(random, [0, 0.03, 0.15]),
    terminationRate: randomPick(random, [0, 0.005, 0.02]),
    isCalm,
  });
  const runner = new FunctionRunner({
    sandbox,
    hasher,
    reads,
    ...(randomChance(random, 0.5) && { inlineWorkMax: oneQueryWork }),
  });
  const functions = {
    ...functionsOf(random, sandbox),
    ...projectFunctions(sandbox),
    ...actionFunctions(sandbox),
    ...gatewayFunctions,
    ...accountFunctions,
    ...(options.hasChannels === true && channelFunctions(sandbox)),
  };
  const load = (): void => runner.load({ ...functions, ...ticketFunctions(sandbox, deployments.current) });
  load();
  deployments.onDeploy(load);
  planBadRelease(runner, load, options);
  const kernel = createKernelStateMachine();
  const isPublic = (_tenantId: number, name: string | null): boolean => name === null || runner.isPublic(name);
  if (randomChance(random, 0.5)) return { isPublic, ...checkingForks(withFunctions(kernel, runner), options) };
  // Choose at random how replicas validate a mutation: by a digest of the state that it ran on, or by repeating its
  // reads. Both ways then meet conflicts equally often.
  const machine = withFunctions({ ...kernel, mustCheckReads: () => randomChance(random, 0.5) }, runner);
  const { weigh, expand } = machine;
  if (weigh === undefined || expand === undefined) return { isPublic, ...machine };
  // Deliberately attribute some requests to the wrong tenant (`weigh`), and run some mutations on an older state
  // (`expand`). The primary then runs calls while writes to their tenant are in flight, or on old rows. That must cost
  // only a retry.
  let previous: KernelState | undefined;
  const mayLag = (state: KernelState, { requests }: ProposedOp): KernelState => {
    const older = previous ?? state;
    previous = state;
    // Use the older state only if it has as many tables and the op has no scheduled command. A handler fails for good
    // if its table is missing, and a timer that keeps conflicting is postponed.
    const isSafe = lastingTables(older) === lastingTables(state) && requests[0]?.client !== systemClient;
    return isSafe && older.op <= state.op && randomChance(random, laggingRate)
      ? { ...older, position: state.position }
      : state;
  };
  return {
    isPublic,
    ...machine,
    expand: (state, op) => expand(mayLag(state, op), op),
    weigh: (state, request) => {
      const load = weigh(state, request);
      return randomChance(random, wrongGroupRate) ? { ...load, group: -1 } : load;
    },
  };
}
