import { type Account, Share } from '@kimberlite/base/internal';
import type { Action, Route as RouteDefinition, RouteHttpOptions } from '@kimberlite/functions';
import { bodyBytesMax } from '../callers/http-limits.ts';
import { chunkBytesMax } from './protocol/limits.ts';
import type { Job } from './protocol/messages.ts';
import { RoutePace } from './route-pace.ts';

/** Calls of `age` that an estimate lasts. */
const ageMax = 4;
/** The capacity's multiple from which responses are dropped, by what their caller holds. All visitors count as one tenant. */
const overflow = { much: 1.25, little: 1.5 } as const;

interface Run {
  readonly account: Account;
  readonly job: Job;
  readonly definition: Action | (RouteDefinition & RouteHttpOptions);
}

interface Route {
  readonly pace: RoutePace<Run>;
  /** The size of its recent responses. */
  bytes: number;
  /** The callers that have just had a large response. Other callers' small ones must not lower their estimate. */
  readonly downloaders: Map<unknown, { readonly account: Account; readonly bytes: number; age: number }>;
}

/**
 * Charges callers for what routes hold in the child: unread responses, and bodies above the usual limit. The size of a response
 * is known only once it takes memory, so a run begins with an estimate from its route's recent responses.
 */
export class RouteMemory {
  private readonly held: Share;
  private readonly charges = new Map<Run, number>();
  /** By name, so that they outlast a reload. */
  private readonly routes = new Map<string, Route>();
  /** The runs that are charged an estimate, and the age of each. */
  private readonly estimated = new Map<Run, number>();
  /** Their part of `held`. */
  private readonly estimates = new Share();

  constructor(capacity: number) {
    this.held = new Share(capacity);
  }

  admits(run: Run): boolean {
    const isFixed = run.definition.kind === 'route' && run.definition.paced === true;
    return this.fits(run) && (this.routes.get(run.job.name)?.pace.admits(run, performance.now(), isFixed) ?? true);
  }

  /** `admits` gives one answer for a caller's runs of the same kind. */
  readonly kindOf = (run: Run): string => (this.uploadOf(run) > 0 ? `upload ${run.job.name}` : run.job.name);

  begin(run: Run): void {
    if (typeof run.job.input === 'string') return;
    this.chargeEstimate(run, this.estimateOf(run));
    this.routeOf(run).pace.enter(run, performance.now());
  }

  /** Sets the bytes of a run's response. Returns false if the response must be dropped to save the process. */
  hold(run: Run, bytes: number, isFirst: boolean): boolean {
    const { held } = this;
    const { account } = run;
    const route = this.routeOf(run);
    const grows = bytes > (isFirst ? 0 : (this.charges.get(run) ?? 0));
    if (isFirst || grows) route.bytes = Math.max(bytes, route.bytes / 2);
    route.pace.responded(run, bytes);
    this.charge(run, bytes + this.uploadOf(run));
    if (!grows) return true;
    const before = route.downloaders.get(account.caller)?.bytes ?? 0;
    if (bytes >= before / 2) route.downloaders.set(account.caller, { account, bytes, age: 0 });
    if (bytes > before)
      for (const other of route.pace.runs)
        if (other.account.caller === account.caller && held.available(account) > 0) this.chargeEstimate(other, bytes);
    const bytesMax = held.capacity * overflow[this.holdsMuch(account, bytes) ? 'much' : 'little'];
    const isFull = held.used - this.estimates.used > bytesMax;
    return !(isFull && held.ofTenant(account.tenant) - bytes > held.capacity / 2);
  }

  /** Drops old estimates, so that long polls do not hold up their route. */
  age(): void {
    const lowered = new Set<Route>();
    for (const [run, age] of this.estimated) {
      this.estimated.set(run, age + 1);
      if (age < ageMax) continue;
      lowered.add(this.routeOf(run));
      this.charge(run, this.uploadOf(run));
    }
    for (const route of lowered) route.bytes /= 8;
    for (const { pace, downloaders } of this.routes.values()) {
      pace.narrow();
      for (const [caller, last] of downloaders) {
        last.age = this.holdsMuch(last.account, 0) ? 0 : last.age + 1;
        if (last.age > ageMax) downloaders.delete(caller);
      }
    }
  }

  end(run: Run): void {
    this.routes.get(run.job.name)?.pace.leave(run);
    this.charge(run, 0);
  }

  /**
   * Beyond its share, a caller can begin one run at a time, whose response may be small. One that holds nothing does not wait for
   * others to read.
   */
  private fits(run: Run): boolean {
    const { held, estimates } = this;
    if (this.estimateOf(run) + this.uploadOf(run) === 0 || held.available(run.account) > 0) return true;
    if (this.uploadOf(run) > 0 || estimates.ofCaller(run.account) > 0) return false;
    if (held.used < 0.75 * held.capacity) return true;
    return held.ofCaller(run.account) === 0 && estimates.used < held.capacity / 8;
  }

  private holdsMuch(account: Account, exceptBytes: number): boolean {
    return this.held.ofCaller(account) - this.estimates.ofCaller(account) - exceptBytes > this.held.capacity / 8;
  }

  private routeOf({ job: { name } }: Run): Route {
    let route = this.routes.get(name);
    if (route === undefined)
      this.routes.set(name, (route = { pace: new RoutePace(this.held.capacity), bytes: 0, downloaders: new Map() }));
    return route;
  }

  private estimateOf({ job, account }: Run): number {
    const route = this.routes.get(job.name);
    if (route === undefined) return 0;
    const bytes = Math.max(route.bytes, route.downloaders.get(account.caller)?.bytes ?? 0);
    return bytes <= chunkBytesMax ? 0 : Math.ceil(bytes);
  }

  /** A handler is assumed to pass a very large body on without keeping it. */
  private uploadOf({ job: { input } }: Run): number {
    if (typeof input === 'string' || input.streamedBytes <= bodyBytesMax) return 0;
    return Math.min(input.streamedBytes, Math.floor(this.held.capacity / 4));
  }

  /** An estimate far beyond its caller's share would hold up other callers. */
  private chargeEstimate(run: Run, estimate: number): void {
    const bytes = Math.min(estimate, Math.max(this.held.available(run.account), Math.floor(this.held.capacity / 8)));
    this.charge(run, bytes + this.uploadOf(run));
    if (bytes === 0) return;
    this.estimated.set(run, 0);
    this.estimates.add(run.account, bytes + this.uploadOf(run));
  }

  private charge(run: Run, bytes: number): void {
    const before = this.charges.get(run) ?? 0;
    if (this.estimated.delete(run)) this.estimates.add(run.account, -before);
    if (bytes === before) return;
    this.held.add(run.account, bytes - before);
    if (bytes === 0) this.charges.delete(run);
    else this.charges.set(run, bytes);
  }
}
