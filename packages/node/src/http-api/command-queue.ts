// One HTTP request can hold more commands than fit one request to the cluster, and must not make the others wait until
// it is done. So each batch takes a slice of every waiting job, and an unfinished job queues again.
//
// For example, with an import and a single insert waiting, the import gets at most half of the next batch, and the
// insert goes with it.

import { commandsPerRequestMax, requestBodyBytesMax } from '@kimberlite/base';
import type { CommandResult, EncodedCommand } from '@kimberlite/client/embedded';
import { isCrowdedOut } from '@kimberlite/kernel';
import { type ErrorReport, notApplied } from '@kimberlite/node-base/answers';
import type { Slots } from '@kimberlite/node-base/slots';
import { batchOverheadBytes, chainCommand, compactItemBytesMax } from '@kimberlite/wire/client';
import { smallCommandsMax } from '../callers/http-limits.ts';

/** The commands of one HTTP request. */
export interface Job {
  /** The commands in order. If there are several, each has an encoding that `chainCommand` accepts. */
  readonly commands: readonly EncodedCommand[];
  /** When the job times out, as a `performance.now()` value. */
  readonly deadlineMs: number;
  /** Receives the final results in order, some at a time. */
  readonly settled: (results: readonly CommandResult[]) => void;
  /** Why this command and the ones after it must not run, or null. */
  readonly objection?: (command: EncodedCommand) => ErrorReport | null;
}

export interface CommandQueueOptions {
  /**
   * Sends one command. Commands that are sent in one event-loop iteration share one request to the cluster, if they
   * fit.
   */
  readonly send: (command: EncodedCommand, deadlineMs: number) => Promise<CommandResult>;
  /** Limits the batches in flight that can have a large reply. Each holds one slot. */
  readonly slots: Slots;
  readonly canChain: () => boolean;
}

interface Running extends Job {
  /** The index of the first command without a final result. */
  next: number;
  readonly isSmall: boolean;
  readonly hasQuery: boolean;
  readonly finish: (error: ErrorReport | null) => void;
  readonly crash: (error: unknown) => void;
}

/** The remaining capacity of the batch that is being assembled. */
interface Space {
  commands: number;
  bytes: number;
  replyShare: number;
}

export const timedOut = notApplied(
  'Timeout',
  'the request timed out before this command could run; send it again',
  true,
);

const leftMs = ({ deadlineMs }: Job): number => Math.max(0, deadlineMs - performance.now());

const mayResend = (result: CommandResult): boolean =>
  !result.ok && isCrowdedOut({ ...result.error.details, code: result.error.code, retryable: result.error.retryable });

/**
 * Runs the commands of several HTTP requests (jobs) in round-robin order, one batch at a time. Each batch is one
 * request to the cluster. That bounds the size of a reply, and lets a command that hit a per-batch limit be resent
 * before any later command of its job.
 */
export class CommandQueue {
  private readonly options: CommandQueueOptions;
  /** Jobs that made no progress in their last batch. They go first in the next, while its limits are unused. */
  private readonly crowdedOut = new Set<Running>();
  private readonly waiting = new Set<Running>();
  private isDraining = false;

  constructor(options: CommandQueueOptions) {
    this.options = options;
  }

  /** Resolves with null if every command has settled, and otherwise with the reason why the rest did not run. */
  run(job: Job): Promise<ErrorReport | null> {
    const { commands } = job;
    if (commands.length === 0) return Promise.resolve(null);
    return new Promise((resolve, crash) => {
      const running: Running = {
        next: 0,
        isSmall: commands.length <= smallCommandsMax && commands.every(({ replyShare }) => replyShare === 0),
        hasQuery: commands.some(({ isQuery }) => isQuery),
        finish: (error) => {
          clearTimeout(timer);
          resolve(error);
        },
        crash,
        ...job,
      };
      // This timeout applies only while the job is queued. Commands in flight have their own.
      const timer = setTimeout(() => this.dequeue(running) && running.finish(timedOut), leftMs(job));
      this.waiting.add(running);
      if (this.isDraining) return;
      this.isDraining = true;
      // The requests of one event-loop iteration share a batch.
      setImmediate(() => void this.drain());
    });
  }

  private dequeue(job: Running): boolean {
    return this.crowdedOut.delete(job) || this.waiting.delete(job);
  }

  private queued(): readonly Running[] {
    return [...this.crowdedOut, ...this.waiting];
  }

  private async drain(): Promise<void> {
    while (this.crowdedOut.size + this.waiting.size > 0) {
      const release = this.queued().every(({ isSmall }) => isSmall) ? undefined : await this.options.slots.take();
      await Promise.all(this.sendBatch());
      release?.();
      // Yield between batches. A closed gateway fails calls at once, and this loop would then starve the event loop.
      await new Promise(setImmediate);
    }
    this.isDraining = false;
  }

  private sendBatch(): readonly Promise<void>[] {
    const jobs = this.queued();
    const sliceMax = Math.ceil(commandsPerRequestMax / jobs.length);
    const space = { commands: commandsPerRequestMax, bytes: requestBodyBytesMax - batchOverheadBytes, replyShare: 1 };
    const slices: Promise<void>[] = [];
    for (const job of jobs) {
      // A job with Query commands gets a batch of its own, because their answers are cut from a reply that is too
      // large.
      if (space.commands === 0 || (job.hasQuery && slices.length > 0)) break;
      const objection = job.objection?.(job.commands[job.next] as EncodedCommand) ?? null;
      const slice = objection === null ? takeSlice(job, sliceMax, space) : [];
      if (objection === null && slice.length === 0) continue;
      this.dequeue(job);
      if (objection !== null) job.finish(objection);
      else slices.push(this.runSlice(job, slice).catch(job.crash));
      if (job.hasQuery) break;
    }
    return slices;
  }

  private async runSlice(job: Running, slice: readonly EncodedCommand[]): Promise<void> {
    const { send, canChain } = this.options;
    const isChained = slice.length > 1 && canChain();
    const results = await Promise.all(
      slice.map((command, i) =>
        send(isChained && i > 0 ? { ...command, packed: chainCommand(command.packed) } : command, job.deadlineMs),
      ),
    );
    // Resend only the commands after the last final result. If commands are not chained, a later one may have run, and
    // resending an earlier one would change their order.
    const settled = results.findLastIndex((result) => !mayResend(result)) + 1;
    job.next += settled;
    if (settled > 0) job.settled(results.slice(0, settled));
    if (job.next === job.commands.length) job.finish(null);
    else if (leftMs(job) === 0) job.finish(timedOut);
    else (settled === 0 ? this.crowdedOut : this.waiting).add(job);
  }
}

/**
 * Returns as many of the job's next commands as fit in `space`, and deducts them from it. An empty batch accepts its
 * first command whatever its size.
 */
function takeSlice({ commands, next, objection }: Running, sliceMax: number, space: Space): readonly EncodedCommand[] {
  const slice: EncodedCommand[] = [];
  for (const command of commands.slice(next, next + Math.min(sliceMax, space.commands))) {
    // Add one byte for chaining the command to the one before it.
    const bytes = compactItemBytesMax(command.packed) + 1;
    const fits = bytes <= space.bytes && (command.replyShare === 0 || command.replyShare <= space.replyShare);
    if (!fits && space.commands < commandsPerRequestMax) break;
    if (slice.length > 0 && (objection?.(command) ?? null) !== null) break;
    slice.push(command);
    space.commands -= 1;
    space.bytes -= bytes;
    space.replyShare -= command.replyShare;
  }
  return slice;
}
