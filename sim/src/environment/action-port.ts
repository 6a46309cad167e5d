import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { ActionAttempt, ActionEnd, ActionPort, Logger } from '@kimberlite/host';
import { actionNames } from '../workloads/actions.ts';
import type { Machine } from './machine.ts';
import type { Scheduler } from './scheduler.ts';

/** The lines that the port logs, which the trace and the `actions` checker receive. */
export const attemptBegan = 'an attempt began';
export const attemptEnded = 'an attempt ended';
export const attemptWaits = 'an attempt waits';
/**
 * The interval at which a waiting attempt logs `attemptWaits`. A paused machine logs nothing, so counting these lines
 * measures how long the attempt waited while its machine was running.
 */
export const waitUs = 100_000;

const ends: readonly ActionEnd[] = [
  ...Array<ActionEnd>(6).fill({ type: 'ok' }),
  ...Array<ActionEnd>(2).fill({ type: 'failed', message: 'simulated' }),
  { type: 'failed', message: 'simulated', jitterPermille: 300 },
  { type: 'notRun' },
];
const usualUsMax = 100_000;
/** A few attempts are long enough to need an extension of their lease. */
const long = { rate: 0.01, us: 3_500_000 } as const;
/** In some boots the module lacks an action at first, as during a rollout. */
const rollout = { rate: 0.3, usMax: 2_000_000 } as const;

/** Makes the calls of an attempt while it runs, and reports whether all have succeeded. */
export type AttemptCalls = (
  machine: Machine,
  attempt: ActionAttempt,
  isRunning: () => boolean,
  done: (isOk: boolean) => void,
) => void;

/** Simulates the child process that runs a node's actions, for one boot of the node. */
export function simulatedActions(
  machine: Machine,
  scheduler: Scheduler,
  random: RandomState,
  logger: Logger,
  calls: AttemptCalls = (_machine, _attempt, _isRunning, done) => done(true),
): ActionPort {
  const { incarnation } = machine;
  const completeAtUs = randomChance(random, rollout.rate) ? scheduler.nowUs + randomInt(random, 1, rollout.usMax) : 0;
  const slots = randomPick(random, [4, 8]);
  const running = new Set<object>();
  return {
    names: () => (scheduler.nowUs < completeAtUs ? actionNames.slice(1) : actionNames),
    limits: (name) => (name === 'mail' && slots === 8 ? { concurrency: 3, perSecond: 100 } : undefined),
    free: () => slots - running.size,
    run: (attempt, done) => {
      running.add(attempt);
      logger.write('debug', attemptBegan, { ...attempt });
      let end = randomPick(random, ends);
      let awaitedOp: number | undefined;
      const isRunning = (): boolean => machine.incarnation === incarnation && running.has(attempt);
      const finish = (): void => {
        if (!isRunning()) return;
        // The `charge` action ends only when the log's head has committed, like a handler that calls a mutation. On an
        // isolated primary it therefore outlives its lease.
        const { head = 0, commit = 0 } = machine.host?.inspect() ?? {};
        if (attempt.name === 'charge' && commit < (awaitedOp ??= head)) {
          logger.write('debug', attemptWaits, { ...attempt });
          return void scheduler.after(waitUs, () => machine.input(finish));
        }
        running.delete(attempt);
        logger.write('debug', attemptEnded, { runId: attempt.runId, end: end.type });
        done(end);
      };
      const takesUs = randomChance(random, long.rate) ? long.us : randomInt(random, 0, usualUsMax);
      calls(machine, attempt, isRunning, (isOk) => {
        if (!isOk) end = { type: 'failed', message: 'a call has failed' };
        scheduler.after(takesUs, () => machine.input(finish));
      });
      return () => void running.delete(attempt);
    },
  };
}
