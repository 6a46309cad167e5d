import type { Checksum } from '@kimberlite/base';
import type { KernelError, KernelState, Source } from '@kimberlite/kernel';
import {
  type ChangeReader,
  changeDetector,
  type LiveCall,
  type LiveContext,
  type LiveRun,
  type LiveSlice,
  type WaitingCalls,
} from '@kimberlite/wire';
import { Definitions } from './live-definitions.ts';
import { dependenciesOf, wholeTablesOf } from './live-dependencies.ts';
import type { FunctionRunner } from './runner.ts';

/** Heap bytes of a call and of its place in a set, besides its text and its filters. */
const callBytes = 1_024;

/** How a run ended. */
export interface Ended {
  /** The result or the error as an answer at position 0, so that equal results have equal bytes. */
  readonly answer: Uint8Array;
  /** Encodes it otherwise, for a client that takes no answers. */
  readonly asChange?: (() => Uint8Array) | undefined;
  readonly error: KernelError | null;
  readonly sources: readonly Source[];
}

/** A query or a query function that one caller follows. It keeps a checksum of its last result, and nothing of the rows. */
export abstract class Followed implements LiveCall<KernelState> {
  readonly tenantId: number;
  readonly reader: ChangeReader<KernelState>;
  protected readonly runner: FunctionRunner;
  /** The time of the current run's own work. */
  protected runMs = 0;
  /** The runner's `loads` when the last finished run began. Null for a call that runs no function. */
  protected loads: number | null = null;
  private readonly heapBytes: number;
  private checksum: Checksum | null = null;
  private definitions: Definitions | null = null;

  /** `inputBytes` are the heap bytes of its input or query. */
  constructor(runner: FunctionRunner, tenantId: number, inputBytes: number) {
    this.runner = runner;
    this.tenantId = tenantId;
    this.heapBytes = callBytes + inputBytes;
    this.reader = changeDetector(tenantId, [], this.heapBytes);
  }

  /** Heap bytes of the unfinished run. */
  protected abstract get memoryBytes(): number;

  /** Works for one slice. Returns null if the run needs more. */
  protected abstract step(context: LiveContext<KernelState>): Ended | null;

  abstract postpone(): void;

  advance(context: LiveContext<KernelState>): LiveSlice<KernelState> {
    const { sandbox } = this.runner;
    const startedMs = sandbox.nowMs();
    const ended = this.step(context);
    const run = ended && this.finish(ended, context);
    return { run, tookMs: sandbox.nowMs() - startedMs, memoryBytes: this.memoryBytes };
  }

  run(state: KernelState, filterBytesMax: number, waiting: WaitingCalls<KernelState>): LiveRun<KernelState> {
    for (;;) {
      const { run } = this.advance({ state, isNewest: true, filterBytesMax, waiting });
      if (run !== null) return run;
    }
  }

  isOutdated(state: KernelState): boolean {
    return this.definitions?.differIn(state) === true;
  }

  /** Adds the time of `work` to the run's own. */
  protected timed<T>(work: () => T): T {
    const startedMs = this.runner.sandbox.nowMs();
    const result = work();
    this.runMs += this.runner.sandbox.nowMs() - startedMs;
    return result;
  }

  private finish(
    { answer, asChange, error, sources }: Ended,
    { state, filterBytesMax }: LiveContext<KernelState>,
  ): LiveRun<KernelState> {
    const { tenantId, runMs: tookMs } = this;
    this.postpone();
    // A rejection is the handler's own answer, after reads that all succeeded.
    const isAnswered = error === null || error.code === 'FunctionRejected';
    const { names, filters } = isAnswered
      ? dependenciesOf(state, tenantId, sources, filterBytesMax)
      : wholeTablesOf(state, tenantId, sources);
    this.definitions = new Definitions(state, tenantId, names);
    const checksum = this.runner.hasher(answer);
    const body = checksum === this.checksum ? null : (asChange?.() ?? answer);
    this.checksum = checksum;
    const needsRetry = !isAnswered && error.code !== 'FunctionNotFound';
    const basis = JSON.stringify([this.loads, names]);
    return { body, reader: changeDetector(tenantId, filters, this.heapBytes), needsRetry, tookMs, basis };
  }
}
