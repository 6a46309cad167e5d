import { changeDetector, Work } from '@kimberlite/adapter';
import type { Caller } from '@kimberlite/base';
import type { KernelError, KernelState } from '@kimberlite/kernel';
import type { ChangeReader, LiveContext, QueryCall, RanHandler } from '@kimberlite/wire';
import { type AskedQuery, UnfinishedRun } from '../queries/run-query.ts';
import type { CallPart } from '../runner/call.ts';
import type { Address } from '../runner/module-channels.ts';
import type { FunctionRunner } from '../runner/runner.ts';
import { Definitions } from './live-definitions.ts';
import { dependenciesOf, wholeTablesOf } from './live-dependencies.ts';

/** The client of a live call. */
export interface Follower {
  readonly caller: Caller | undefined;
  readonly ranHandler: RanHandler | undefined;
}

/** What one run of a guard has decided. */
export interface Verdict {
  /** Null if the caller is allowed. */
  readonly error: KernelError | null;
  /** Whether the guard allowed or rejected. Otherwise it failed, or the call was refused before it ran. */
  readonly isDecided: boolean;
  /** Whether the guard did not run to its end, so that another run on the same rows may decide. */
  readonly isTerminated: boolean;
  /** Selects the changes that may alter the verdict. Null if the guard has read no table. */
  readonly reader: ChangeReader<KernelState> | null;
  readonly definitions: Definitions;
  /** As `LiveRun.basis`. */
  readonly basis: string;
  readonly loads: number;
  /** Where a channel's messages are. Null for a query, and if the parameters were refused. */
  readonly address: Address | null;
}

/** Runs the guard of one follower's query or channel, and keeps its last verdict. */
export class LiveGuard {
  /** The verdict of the call's last finished run, whose filter the host follows. */
  kept: Verdict | null = null;
  private readonly runner: FunctionRunner;
  private readonly call: QueryCall;
  private readonly follower: Follower;
  private readonly isOfChannel: boolean;

  constructor(runner: FunctionRunner, call: QueryCall, follower: Follower, isOfChannel: boolean) {
    this.runner = runner;
    this.call = call;
    this.follower = follower;
    this.isOfChannel = isOfChannel;
  }

  isOutdated(state: KernelState): boolean {
    const { kept } = this;
    return kept !== null && (kept.loads !== this.runner.loads || kept.definitions.differIn(state));
  }

  /** The kept verdict, if it is known to hold at this position. */
  keptAt(position: number, { state, guardThrough = 0 }: LiveContext<KernelState>): Verdict | null {
    return this.kept?.isDecided === true && guardThrough >= position && !this.isOutdated(state) ? this.kept : null;
  }

  ask(state: KernelState, part: CallPart, at?: number): AskedQuery {
    const { call } = this;
    const { caller, ranHandler } = this.follower;
    const work = new Work('live', call.tenantId, caller);
    return { state, call, caller, work, part, at, ranHandler: (tookMs) => ranHandler?.(call.tenantId, tookMs) };
  }

  /** Runs the guard on the state, or on the rows of the earlier position `at`. It yields between slices. */
  *run({ state, filterBytesMax }: LiveContext<KernelState>, at?: number): Generator<undefined, Verdict> {
    const { loads } = this.runner;
    const { tenantId } = this.call;
    let address: Address | null = null;
    const noteAddress = (found: Address): void => void (address = found);
    const part: CallPart = this.isOfChannel ? { type: 'guard', noteAddress } : { type: 'guard' };
    const running = new UnfinishedRun(this.runner, this.ask(state, part, at));
    let ended = running.advance();
    for (; ended === null; ended = running.advance()) yield;
    const { result, sources, isTerminated = false } = ended;
    const error = result.ok ? null : result.error;
    const isDecided = error === null || error.code === 'FunctionRejected';
    const { names, filters } = isDecided
      ? dependenciesOf(state, tenantId, sources, filterBytesMax)
      : wholeTablesOf(state, tenantId, sources);
    const reader = filters.length === 0 ? null : changeDetector(tenantId, filters, 0);
    const definitions = new Definitions(state, tenantId, names);
    const basis = JSON.stringify([loads, names]);
    return { error, isDecided, isTerminated, reader, definitions, basis, loads, address };
  }
}
