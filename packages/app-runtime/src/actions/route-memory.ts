// A route's response stays in the memory of the child process until its caller has read it. A burst of large downloads
// could therefore end the process, and the size of a response is known only once it takes that memory.
//
// Each run is charged to its caller when it begins, with an estimate from its route's recent responses. The real size
// replaces the estimate when the handler responds. A caller that has used up its share of the capacity must wait;
// `fits` has the exceptions. Responses are dropped only if they exceed the capacity by a quarter or more.
//
// For example, the capacity is 128 MiB by default, and a lone caller's share is half of that. If it asks for a hundred
// downloads from a route that has been sending 16 MiB, four begin together. Two more follow one at a time, and the rest
// wait for memory.

import { type Account, Share } from '@kimberlite/base/internal';
import type { Action, Route as RouteDefinition, RouteHttpOptions } from '@kimberlite/functions';
import { bodyBytesMax } from '@kimberlite/node-base/body-limit';
import { LongPolls } from './long-polls.ts';
import { chunkBytesMax, downloadBytesMin } from './protocol/limits.ts';
import type { Job } from './protocol/messages.ts';
import { RoutePace } from './route-pace.ts';

/** An estimate is dropped once it has lasted this many calls of `age`, which come every `tokenCheckMs`. */
const ageMax = 4;
/**
 * Responses may be dropped once they take this multiple of the capacity. The lower limit applies to a caller that
 * already holds much, so that it loses its responses first. All visitors count as one tenant.
 */
const overflow = { much: 1.25, little: 1.5 } as const;

interface Run {
  readonly account: Account;
  readonly job: Job;
  readonly definition: Action | (RouteDefinition & RouteHttpOptions);
}

interface Route {
  readonly pace: RoutePace<Run>;
  readonly polls: LongPolls;
  /** The size of its recent responses. */
  bytes: number;
  /** The callers that have just had a large response. Other callers' small ones must not lower their estimate. */
  readonly downloaders: Map<unknown, { readonly account: Account; readonly bytes: number; age: number }>;
}

const pacedOptionOf = ({ definition }: Run): boolean | undefined =>
  definition.kind === 'route' ? definition.paced : undefined;

/** Charges callers for what routes hold in the child: unread responses, and request bodies above the usual limit. */
export class RouteMemory {
  /**
   * The default for a route's `paced` option, which strictly limits how many runs begin at once (see route-pace.ts). It
   * depends on the module's `edition`, and does not apply to long polls.
   */
  pacesByDefault = false;
  private readonly held: Share;
  private readonly charges = new Map<Run, number>();
  /** What is known of each route. The key is its name, so that the knowledge outlasts a reload of the module. */
  private readonly routes = new Map<string, Route>();
  /** The runs that are charged an estimate, and the age of each. */
  private readonly estimated = new Map<Run, number>();
  /** The part of `held` that is charged to the runs in `estimated`. */
  private readonly estimates = new Share();

  constructor(capacity: number) {
    this.held = new Share(capacity);
  }

  admits(run: Run): boolean {
    if (this.isLongPoll(run)) return true;
    const isFixed = pacedOptionOf(run) ?? this.pacesByDefault;
    return this.fits(run) && (this.routes.get(run.job.name)?.pace.admits(run, performance.now(), isFixed) ?? true);
  }

  /**
   * Groups the runs that `admits` treats alike: by route, with large uploads apart. A caller's runs of one kind begin
   * in order, so only the first needs testing.
   */
  readonly kindOf = (run: Run): string => (this.uploadOf(run) > 0 ? `upload ${run.job.name}` : run.job.name);

  begin(run: Run): void {
    if (typeof run.job.input === 'string' || this.isLongPoll(run)) return;
    this.chargeEstimate(run, this.estimateOf(run));
    this.routeOf(run).pace.enter(run, performance.now());
  }

  /** Sets the memory that a run's response holds. Returns false if the response must be dropped to save the process. */
  hold(run: Run, bytes: number, isFirst: boolean, spooledBytes = 0): boolean {
    const { held } = this;
    const { account } = run;
    const route = this.routeOf(run);
    // Do not count up to one chunk as growth, because the last chunk of a response on disk is read back into memory.
    const grows = bytes > Math.max(chunkBytesMax, isFirst ? 0 : (this.charges.get(run) ?? 0));
    const size = bytes + spooledBytes;
    if (isFirst || grows) route.bytes = Math.max(size, route.bytes / 2);
    if ((isFirst || grows) && size >= downloadBytesMin) route.polls.noteDownload(run);
    route.pace.responded(run, size);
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

  /** The rest of the run's response has moved to disk. */
  noteSpooled(run: Run): void {
    this.charge(run, this.uploadOf(run));
  }

  /** The run's handler is waiting for an event. */
  noteIdle(run: Run): void {
    this.routeOf(run).polls.noteIdle(run);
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
    const route = this.routes.get(run.job.name);
    route?.pace.leave(run);
    route?.polls.end(run);
    this.charge(run, 0);
  }

  /** Whether the run is a recognised long poll. Such a run is never held back, because it could miss its event. */
  private isLongPoll(run: Run): boolean {
    return (
      this.routes.get(run.job.name)?.polls.has(run) === true && pacedOptionOf(run) !== true && this.uploadOf(run) === 0
    );
  }

  /**
   * Whether there is memory for the run to begin. There is if it is expected to need none, or if its caller has some
   * share left.
   *
   * A caller with no share left may still be asking for a small response, which should not wait for downloads to end.
   * It may therefore have one run at a time whose size is not known yet, unless that run is a large upload.
   *
   * Once three quarters of the capacity are in use, that exception applies only to callers that hold nothing, and only
   * while all estimates together are below an eighth of the capacity. A new caller thus need not wait for slow readers.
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
    if (route === undefined) {
      route = { pace: new RoutePace(this.held.capacity), polls: new LongPolls(), bytes: 0, downloaders: new Map() };
      this.routes.set(name, route);
    }
    return route;
  }

  private estimateOf({ job, account }: Run): number {
    const route = this.routes.get(job.name);
    if (route === undefined) return 0;
    const bytes = Math.max(route.bytes, route.downloaders.get(account.caller)?.bytes ?? 0);
    return bytes <= chunkBytesMax ? 0 : Math.ceil(bytes);
  }

  /**
   * The bytes to charge for a large request body. The charge is capped, on the assumption that a handler passes a very
   * large body on without keeping it.
   */
  private uploadOf({ job: { input } }: Run): number {
    if (typeof input === 'string' || input.streamedBytes <= bodyBytesMax) return 0;
    return Math.min(input.streamedBytes, Math.floor(this.held.capacity / 4));
  }

  /**
   * Charges a run for its expected response. The charge is capped, because an estimate far beyond its caller's share
   * would make other callers wait.
   */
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
