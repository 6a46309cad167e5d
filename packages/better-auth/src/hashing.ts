// Limits how many password hashes run at once. Each takes 32 MiB and one of Node's four worker threads. Unbounded, a
// burst of sign-ups would take a quarter of the routes' memory, and every file read, DNS lookup and other sign-in would
// wait behind it.
import { hashPassword, verifyPassword } from 'better-auth/crypto';
import { Turns } from './turns.ts';

const hashesMax = 2;
const [ofAddress, ofProcess] = [new Turns(), new Turns()];

/**
 * Runs a password hash when its turn comes. It first queues behind the other hashes from its address, so that one
 * address holds few places in the shared queue.
 */
async function inTurn<T>(address: string, work: () => Promise<T>): Promise<T> {
  const endOwn = await ofAddress.take(address, () => hashesMax);
  const endShared = await ofProcess.take('', () => hashesMax);
  try {
    return await work();
  } finally {
    endShared?.();
    endOwn?.();
  }
}

export interface Hashing {
  readonly hash: typeof hashPassword;
  readonly verify: typeof verifyPassword;
}

/** better-auth's password hashing with limited concurrency. `address` returns the current request's client address. */
export const hashingInTurns = (address: () => string): Hashing => ({
  hash: (password) => inTurn(address(), () => hashPassword(password)),
  verify: (given) => inTurn(address(), () => verifyPassword(given)),
});
