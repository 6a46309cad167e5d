import { createHash } from 'node:crypto';
import { type KernelState, leasedRunIds } from '@kimberlite/kernel';

interface Job {
  readonly runId: string;
  /** Whether another run may have the same `runId`. */
  readonly mayRepeat: boolean;
}

const uuidForm = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

const hashOf = (...parts: unknown[]): string => createHash('sha256').update(JSON.stringify(parts)).digest('base64url');

/**
 * The idempotency keys of one run's mutations. A default key numbers the calls with equal name and input, so it does not depend on
 * the order of different calls, which may change between attempts.
 */
export class CallKeys {
  private readonly job: Job;
  /** For each name and input, a number below which all are taken. */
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
   * Gives a key that remembers nothing to the next equal call. If that call committed under a later number, the next attempt would
   * commit again under this one.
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
 * Recognises the keys that belong to one run: its default keys, and its `runId`. An application may use any other key again for new
 * work, once the tenant has forgotten it.
 */
export class RunKeys {
  private readonly state: KernelState;
  private readonly nowUs: number;
  /** By tenant and mutation, the key that each running action's `runId` would give. */
  private readonly ofRunIds = new Map<string, ReadonlySet<string>>();

  constructor(state: KernelState, nowUs: number) {
    this.state = state;
    this.nowUs = nowUs;
  }

  /** `key` is a result of `CallKeys.take`. */
  has(tenantId: number, name: string, key: string): boolean {
    if (key.includes(':')) return true;
    const keys =
      this.ofRunIds.get(`${tenantId} ${name}`) ??
      new Set(leasedRunIds(this.state, tenantId, this.nowUs).map((runId) => hashOf(name, runId)));
    this.ofRunIds.set(`${tenantId} ${name}`, keys);
    return keys.has(key);
  }

  /** Whether the key is that of a started action with a uuid. An id such as `reminder:2`, or a caller's key, may return for new work. */
  isUnique(tenantId: number, name: string, input: string, key: string): boolean {
    return leasedRunIds(this.state, tenantId, this.nowUs).some(
      (runId) => uuidForm.test(runId) && (key === hashOf(name, runId) || key.startsWith(hashOf(runId, name, input))),
    );
  }
}
