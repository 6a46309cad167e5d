import { setTimeout as sleep } from 'node:timers/promises';
import type { CallFunction } from '@kimberlite/functions';
import { digestOf, type Found, type Operation, type Step, type storeFunctions } from './store.ts';

export type Call = CallFunction<ReturnType<typeof storeFunctions>>;
export type Perform = (operation: Operation) => Promise<Found>;

/** The most attempts of a transaction. With pauses that double from 10 ms, they take up to ten seconds. */
const attemptsMax = 10;

class Conflict extends Error {
  override message = 'other requests have changed the rows that this transaction has read; try again';
}

async function write(call: Call, steps: readonly Step[], commit: boolean): Promise<Found> {
  const outcome = await call('authWrite', { steps, commit }).catch((error: Error & { code?: string }) => {
    // better-auth recognises a duplicate by these words, in an error without a code or a cause.
    const isDuplicate = error.code === 'DuplicateKey' || error.code === 'UniqueViolation';
    throw isDuplicate ? new Error(`duplicate key: ${error.message}`) : error;
  });
  if (outcome.ok) return outcome.result;
  if (outcome.error === 'Conflict') throw new Conflict();
  return outcome.details;
}

/** Performs an operation as a transaction of its own. */
export const performAlone = (call: Call, operation: Operation): Promise<Found> =>
  operation.type === 'find' ? call('authRead', operation) : write(call, [{ operation }], true);

const writesSessions = ({ operation: { type, model } }: Step): boolean =>
  model === 'session' ? type !== 'find' : type === 'delete' && model !== 'verification';

const conditionOf = (query: { where?: unknown }): string => JSON.stringify(query.where);

/**
 * Drops the read with which better-auth lists sessions before it ends them. If the commit checked that result, an
 * intruder who keeps signing in could make every attempt of a password reset conflict.
 */
const withoutListing = (steps: readonly Step[], ended: object): readonly Step[] =>
  steps.filter(
    ({ operation: each }) =>
      each.type !== 'find' || each.model !== 'session' || conditionOf(each.query) !== conditionOf(ended),
  );

/**
 * Runs `work` as one serializable transaction, although `work` is asynchronous and mutations are not. From the first
 * write on, each operation runs in a mutation that repeats the earlier ones and rolls back. A last mutation repeats
 * them all, and commits if each has the same result. The cost is quadratic, but better-auth's transactions have few
 * operations, and a mutation's limits bound them.
 */
export async function transact<T>(call: Call, work: (perform: Perform) => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    let steps: readonly Step[] = [];
    let [hasWritten, hasConflict, hasEnded] = [false, false, false];
    let queue: Promise<unknown> = Promise.resolve();
    const inOrder = <R>(task: () => Promise<R>): Promise<R> => {
      const result = queue.then(task);
      // Record a conflict here, because `work` may catch the error or replace it.
      queue = result.catch((error: unknown) => (hasConflict ||= error instanceof Conflict));
      return result;
    };
    const perform: Perform = async (operation) => {
      // Once the transaction has ended, run each operation alone. Background work that it started can outlast it.
      if (hasEnded) return performAlone(call, operation);
      hasWritten ||= operation.type !== 'find';
      const before = operation.type === 'end' ? withoutListing(steps, operation.query) : steps;
      // A read runs alone if no earlier write can affect it. Otherwise each page of sessions would repeat and check the
      // earlier pages.
      const isAlone =
        operation.type === 'find' && (operation.model === 'session' ? !steps.some(writesSessions) : !hasWritten);
      const found = await (isAlone ? performAlone(call, operation) : write(call, [...before, { operation }], false));
      steps = [...before, operation.type === 'end' ? { operation } : { operation, digest: digestOf(found) }];
      return found;
    };
    try {
      const result = await work((operation) => inOrder(() => perform(operation)));
      await inOrder(async () => {
        if (hasConflict) throw new Conflict();
        if (hasWritten || steps.length > 1) await write(call, steps, hasWritten);
        hasEnded = true;
      });
      return result;
    } catch (error) {
      await queue;
      if (!hasConflict || attempt === attemptsMax) throw error;
      await sleep(Math.random() * 10 * 2 ** attempt);
    }
  }
}
