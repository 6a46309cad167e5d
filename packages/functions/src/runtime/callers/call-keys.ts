import { createHash } from 'node:crypto';

interface Job {
  readonly runId: string;
  /** Whether another run may have the same `runId`. */
  readonly mayRepeat: boolean;
}

const hashOf = (...parts: unknown[]): string => createHash('sha256').update(JSON.stringify(parts)).digest('base64url');

/**
 * The idempotency keys of one run's mutations. A default key numbers the calls with equal name and input, so it does
 * not depend on the order of different calls, which may change between attempts.
 */
export class CallKeys {
  private readonly job: Job;
  /** For each name and input, where the search for a free call number starts. All lower numbers are taken. */
  private readonly lowest = new Map<string, number>();
  private readonly taken = new Map<string, readonly [call: string, number: number]>();

  constructor(job: Job) {
    this.job = job;
  }

  take(name: string, input: string, given: string | undefined): string | undefined {
    if (given !== undefined) return hashOf(name, given);
    if (!this.job.mayRepeat) return undefined;
    const call = hashOf(this.job.runId, name, input);
    let number = this.lowest.get(call) ?? 0;
    while (this.taken.has(`${call}:${number}`)) number++;
    const key = `${call}:${number}`;
    this.lowest.set(call, number + 1);
    this.taken.set(key, [call, number]);
    return key;
  }

  /**
   * Frees a key under which no outcome was stored, so that the next equal call reuses it. If that call committed under
   * a higher number instead, the action's next attempt would commit it again under this one.
   */
  release(key: string): void {
    const found = this.taken.get(key);
    if (found === undefined) return;
    const [call, number] = found;
    this.taken.delete(key);
    this.lowest.set(call, Math.min(number, this.lowest.get(call) ?? 0));
  }
}

/**
 * Whether an idempotency key from `CallKeys.take` is unique to this run, because it is a default key or was made from
 * the `runId`. Any other key that the application chose may be shared with other runs.
 */
export const isKeyOfRun = (key: string, name: string, runId: string): boolean =>
  key.includes(':') || key === hashOf(name, runId);
