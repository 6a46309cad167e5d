import { unreachable } from '@kimberlite/base';
import type { LiveEvent, Outline, WorkloadEvent } from './channel.ts';
import { ChannelLedger } from './channel-ledger.ts';
import { RecentCalls } from './recent-calls.ts';
import type {
  ApplicationRecord,
  CallOutcome,
  CallTotals,
  InvariantResult,
  LiveTotals,
  Standstill,
  UserCall,
} from './record.ts';

/** These bound the record, however long the drill runs. */
export const kept = { recentCalls: 5000, failedCalls: 1000, routes: 200, codes: 50 } as const;
/**
 * A function or route that never succeeded counts as broken after this many failed calls. Fewer failures could all be
 * due to the drill's faults.
 */
const conclusiveCalls = 10;

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };

interface Counts extends Mutable<Omit<CallTotals, 'refusals' | 'failures'>> {
  outcomes: Record<CallOutcome, number>;
  refusals: Map<string, number>;
  failures: Map<string, number>;
}

const lengthOf = (span: Standstill | null): number => (span === null ? -1 : span.endedAt - span.startedAt);

const isWrite = ({ kind, name, position }: UserCall): boolean =>
  kind === 'route' ? !/^(GET|HEAD|OPTIONS) /.test(name) : position !== undefined;

const hasThrown = ({ kind, code, outcome }: UserCall): boolean =>
  kind === 'route' ? code === '500' : code === 'FunctionFailed' && outcome === 'not-applied';

function count(counts: Map<string, number>, code: string): void {
  const key = counts.has(code) || counts.size < kept.codes ? code : 'others';
  counts.set(key, (counts.get(key) ?? 0) + 1);
}

/** Adds up what a workload's process reports, and judges it. */
export class Ledger {
  /** The calls of steps that succeeded or were refused, and those that failed. */
  answered = 0;
  failed = 0;
  lastUnsuccessful: UserCall | null = null;
  /**
   * Whether the users have begun their steps. Earlier calls, such as sign-ups, do not count as evidence that the steps
   * work.
   */
  isStepping = false;
  private readonly steps = { ok: 0, writes: 0, writesOk: 0 };
  private readonly stepPlace: string;
  private readonly totals = new Map<string, Counts>();
  /** For each query, mutation or route, how many calls have thrown since it last answered, and the last of them. */
  private readonly throwing = new Map<string, { readonly calls: number; readonly last: UserCall }>();
  private readonly recent = new RecentCalls(kept.recentCalls);
  private readonly failedCalls: UserCall[] = [];
  private readonly live = new Map<string, Mutable<LiveTotals>>();
  private readonly volatile = new Set<string>();
  private readonly liveProblems = new Map<string, string>();
  private readonly channels = new ChannelLedger();
  private readonly invariants: Map<string, InvariantResult>;
  private readonly evidence = new Map<string, { readonly at: number; readonly calls: UserCall[] }>();

  constructor({ invariants, stepPlace }: Outline) {
    this.stepPlace = stepPlace;
    this.invariants = new Map(invariants.map((result) => [result.name, result]));
  }

  get isViolated(): boolean {
    return this.evidence.size > 0;
  }

  add(event: WorkloadEvent): void {
    if (event.type === 'call') return this.addCall(event.call);
    if (event.type === 'live') return this.addLive(event.name, event.event);
    if (event.type === 'channel') return this.channels.add(event.name, event.event);
    const { name, heldAt, violation } = event.result;
    this.invariants.set(name, event.result);
    if (violation !== null && !this.evidence.has(name))
      this.evidence.set(name, { at: violation.at, calls: this.recent.since(heldAt ?? 0) });
  }

  private addCall(call: UserCall): void {
    const { outcome, code = '' } = call;
    const hasFailed = outcome === 'unknown' || outcome === 'not-applied';
    const totals = this.totalsOf(call);
    totals.outcomes[outcome]++;
    if (lengthOf(call) > lengthOf(totals.longest)) totals.longest = call;
    if (outcome !== 'ok') {
      count(hasFailed ? totals.failures : totals.refusals, code);
      this.lastUnsuccessful = call;
    }
    if (!hasFailed) this.throwing.delete(call.name);
    else if (hasThrown(call) && totals.outcomes.ok > 0)
      this.throwing.set(call.name, { calls: (this.throwing.get(call.name)?.calls ?? 0) + 1, last: call });
    if (hasFailed) totals.firstFailure ??= call;
    if (hasFailed && this.failedCalls.length < kept.failedCalls) this.failedCalls.push(call);
    this.recent.add(call);
    // Add the call to any violation that was seen while it ran, because the call that broke an invariant may end after
    // the check.
    for (const { at, calls } of this.evidence.values()) if (call.startedAt < at) calls.push(call);
    if (!this.isStepping) return;
    this[hasFailed ? 'failed' : 'answered']++;
    if (outcome === 'ok') this.steps.ok++;
    if (isWrite(call)) this.steps.writes++;
    if (isWrite(call) && outcome === 'ok') this.steps.writesOk++;
  }

  private totalsOf(call: UserCall): Counts {
    const { kind } = call;
    const fits = kind === 'function' || this.totals.has(call.name) || this.totals.size < kept.routes;
    const name = fits ? call.name : 'other routes';
    const totals = this.totals.get(name) ?? {
      kind,
      name,
      outcomes: { ok: 0, refused: 0, 'not-applied': 0, unknown: 0 },
      refusals: new Map(),
      failures: new Map(),
      longest: call,
      firstFailure: null,
    };
    this.totals.set(name, totals);
    return totals;
  }

  private addLive(name: string, event: LiveEvent): void {
    const totals = this.live.get(name) ?? {
      name,
      followers: 0,
      results: 0,
      wentBack: 0,
      stale: 0,
      wasCompared: false,
      longestStandstill: null,
    };
    this.live.set(name, totals);
    if ('problem' in event) this.liveProblems.set(`${event.type} ${name}`, event.problem);
    switch (event.type) {
      case 'followed':
        totals.followers++;
        break;
      case 'result':
        totals.results++;
        break;
      case 'went-back':
        totals.wentBack++;
        break;
      case 'stale':
        totals.stale++;
        totals.wasCompared = true;
        break;
      case 'current':
        totals.wasCompared = true;
        break;
      case 'volatile':
        this.volatile.add(name);
        break;
      case 'stood-still':
        if (lengthOf(event.standstill) > lengthOf(totals.longestStandstill))
          totals.longestStandstill = event.standstill;
        break;
      default:
        unreachable(event);
    }
  }

  /** Why the steps have tested nothing, or null. */
  whyIdle(): string | null {
    const { ok, writes, writesOk } = this.steps;
    if (this.answered + this.failed === 0) return `the workload's step calls no function or route (${this.stepPlace})`;
    if (ok > 0 && (writes === 0 || writesOk > 0)) return null;
    return `no ${ok > 0 ? 'write' : 'call'} of the workload's step has succeeded${lastWas(this.lastUnsuccessful)} (${this.stepPlace})`;
  }

  summary(): Omit<ApplicationRecord, 'file' | 'release' | 'users' | 'seed' | 'work' | 'moduleError'> {
    const channels = this.channels.summary();
    const totals = [...this.totals.values()].map((each) => ({
      ...each,
      refusals: Object.fromEntries(each.refusals),
      failures: Object.fromEntries(each.failures),
    }));
    const invariants = [...this.invariants.values()].map((each) => ({
      ...each,
      callsBefore: this.evidence.get(each.name)?.calls ?? [],
    }));
    const unsuccessful = totals.filter(({ outcomes }) => outcomes.ok === 0);
    const neverSucceeded = ({ name, firstFailure, longest }: CallTotals): string =>
      `no call of ${name} has succeeded: ${endOf(firstFailure ?? longest)}`;
    return {
      totals,
      invariants,
      channels: channels.totals,
      failedCalls: this.failedCalls,
      live: [...this.live.values()].map((each) =>
        this.volatile.has(each.name) ? { ...each, longestStandstill: null } : each,
      ),
      problems: [
        ...invariants.flatMap(({ name, violation }) =>
          violation === null
            ? []
            : `the invariant "${name}" fails at position ${violation.position}: ${violation.message}`,
        ),
        ...this.liveProblems.values(),
        ...channels.problems,
        ...unsuccessful.filter(isBroken).map(neverSucceeded),
        ...[...this.throwing.values()]
          .filter(({ calls }) => calls >= conclusiveCalls)
          .map(
            ({ calls, last }) => `${last.name} has stopped working: its last ${calls} calls ended with ${endOf(last)}`,
          ),
      ],
      warnings: [
        ...(invariants.length === 0
          ? ["the workload has no invariants, so the application's data was not checked"]
          : []),
        ...unsuccessful.filter((each) => !isBroken(each)).map(neverSucceeded),
        ...channels.warnings,
        ...[...this.volatile].map(
          (name) =>
            `the live query ${name} was not compared, because each call gives another result; it may read the clock, a random number or a module's variable`,
        ),
      ],
    };
  }
}

/**
 * Whether calls without a success point to a broken function or a misspelt path, rather than to deliberate refusals.
 */
function isBroken({ outcomes, refusals }: CallTotals): boolean {
  const notFound = (refusals['404'] ?? 0) + (refusals['405'] ?? 0);
  return outcomes.refused === notFound && notFound + outcomes.unknown + outcomes['not-applied'] >= conclusiveCalls;
}

const endOf = ({ code, result }: UserCall): string => `${code} ${result}`.trim();

export const lastWas = (call: UserCall | null): string =>
  call === null ? '' : `; ${call.name} last ended with ${endOf(call)}`;
