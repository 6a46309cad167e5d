import { type Account, Share } from '@kimberlite/base/internal';
import { bodyBytesMax } from '../callers/http-limits.ts';
import { chunkBytesMax, firstResponseBytes } from './protocol/limits.ts';
import type { Job } from './protocol/messages.ts';

/** Calls of `age` that an estimate lasts. */
const ageMax = 4;

interface Run {
  readonly account: Account;
  readonly job: Job;
}

/**
 * Charges callers for what routes hold in the child: unread responses, and bodies above the usual limit. The size of a response
 * is known only once it takes memory, so a run begins with an estimate from its route's recent responses.
 */
export class RouteMemory {
  private readonly held: Share;
  private readonly charges = new Map<Run, number>();
  /** By name, so that they outlast a reload. Null from a route's first run until its first response. */
  private readonly estimates = new Map<string, number | null>();
  /** The runs that are charged an estimate, and the age of each. */
  private readonly estimated = new Map<Run, number>();
  private estimatedBytes = 0;

  constructor(capacity: number) {
    this.held = new Share(capacity);
  }

  /** A caller that holds nothing does not wait for others to read, because its own response may be small. */
  admits(run: Run): boolean {
    const { held } = this;
    if (this.estimateOf(run) + this.uploadOf(run) === 0 || held.available(run.account) > 0) return true;
    return this.uploadOf(run) === 0 && held.ofCaller(run.account) === 0 && this.estimatedBytes < held.capacity / 8;
  }

  /** `admits` gives one answer for a caller's runs of the same kind. */
  readonly kindOf = (run: Run): string => (this.uploadOf(run) > 0 ? `upload ${run.job.name}` : run.job.name);

  begin(run: Run): void {
    if (typeof run.job.input === 'string') return;
    const estimate = this.estimateOf(run);
    if (!this.estimates.has(run.job.name)) this.estimates.set(run.job.name, null);
    this.charge(run, estimate + this.uploadOf(run));
    if (estimate === 0) return;
    this.estimated.set(run, 0);
    this.estimatedBytes += estimate + this.uploadOf(run);
  }

  /** Sets the bytes of a run's response. Returns false if the response must be dropped to save the process. */
  hold(run: Run, bytes: number, isFirst: boolean): boolean {
    const { held, estimates } = this;
    const grows = bytes > (isFirst ? 0 : (this.charges.get(run) ?? 0));
    if (isFirst || grows) estimates.set(run.job.name, Math.max(bytes, (estimates.get(run.job.name) ?? 0) / 2));
    this.charge(run, bytes + this.uploadOf(run));
    const isFull = held.used - this.estimatedBytes > held.capacity;
    return !(grows && isFull && held.ofTenant(run.account.tenant) - bytes > held.capacity / 2);
  }

  /** Drops old estimates, so that long polls do not hold up their route. */
  age(): void {
    const lowered = new Map<string, number>();
    for (const [run, age] of this.estimated) {
      this.estimated.set(run, age + 1);
      if (age < ageMax) continue;
      lowered.set(run.job.name, this.estimateOf(run) / 8);
      this.charge(run, this.uploadOf(run));
    }
    for (const [name, bytes] of lowered) this.estimates.set(name, bytes);
  }

  end(run: Run): void {
    this.charge(run, 0);
  }

  private estimateOf({ job }: Run): number {
    const bytes = this.estimates.get(job.name);
    if (bytes === null) return firstResponseBytes;
    return bytes === undefined || bytes <= chunkBytesMax ? 0 : Math.ceil(bytes);
  }

  /** A handler is assumed to pass a very large body on without keeping it. */
  private uploadOf({ job: { input } }: Run): number {
    if (typeof input === 'string' || input.streamedBytes <= bodyBytesMax) return 0;
    return Math.min(input.streamedBytes, Math.floor(this.held.capacity / 4));
  }

  private charge(run: Run, bytes: number): void {
    const before = this.charges.get(run) ?? 0;
    if (this.estimated.delete(run)) this.estimatedBytes -= before;
    if (bytes === before) return;
    this.held.add(run.account, bytes - before);
    if (bytes === 0) this.charges.delete(run);
    else this.charges.set(run, bytes);
  }
}
