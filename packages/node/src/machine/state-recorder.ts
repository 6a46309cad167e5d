import type { Logger } from '@kimberlite/host';
import {
  hearsOthers,
  markOfApplied,
  type Preview,
  type ReplicaState,
  type StateMark,
  trustedState,
} from '@kimberlite/vsr';
import { type CodeVersions, type RecordedMark, StateMarkFile, stateMarksFile } from './state-mark-file.ts';

/**
 * The fraction of the node's time that recording state hashes (marking) may take. Beyond it, ops are acknowledged first
 * and marked later.
 */
const timeShare = 0.02;
/** The time that marking may take at once after a quiet period. */
const creditMsMax = 250;
/**
 * The most by which marking can exceed its time budget. Ops are acknowledged unmarked until the debt is repaid, so this
 * limits that period to `debtMsMax / timeShare` after one slow mark or a stall.
 */
const debtMsMax = 200;
/** The longest delay of a mark. */
const delayMsMax = 1000;
/** How long a mark may wait in the page cache, where a power failure would lose it. */
const syncAfterMs = 1000;

export interface StateRecorderOptions<State> {
  readonly directory: string;
  readonly code: CodeVersions;
  /** The marks that the file held at the start. */
  readonly marks: readonly RecordedMark[];
  readonly preview: Preview<State>;
  readonly logger: Logger;
  /** @default performance.now */
  readonly nowMs?: () => number;
}

/**
 * Records hashes of the state (marks) as ops arrive, so that the next start can check that its code still reproduces
 * them. It marks a prepare while the log is writing it, and so before the replica acknowledges it.
 */
export class StateRecorder<State> {
  private readonly options: StateRecorderOptions<State>;
  private readonly nowMs: () => number;
  private readonly idsAtStart: Set<string>;
  private replica: ReplicaState<State> | undefined;
  private file: StateMarkFile | undefined;
  private sequence: number;
  private lastId = '';
  /**
   * The ids of the log's head and of the applied op at the last attempt to record a mark. Another attempt is useless
   * until one of them changes.
   */
  private tried = { head: '', applied: '' };
  private healed: unknown = null;
  private hasMarks: boolean;
  /**
   * Whether the replica has been part of a working group since its boot. Nothing is marked until then: the peers may
   * still refuse the new code, and a mark made with it would keep this node from returning to the previous code.
   */
  private hasJoined = false;
  private creditMs = creditMsMax;
  private creditAtMs: number;
  private isScheduled = false;
  private timer: NodeJS.Timeout | undefined;
  private syncTimer: NodeJS.Timeout | undefined;
  private syncing: Promise<void> = Promise.resolve();
  private hasWarned = false;
  private isClosed = false;

  constructor(options: StateRecorderOptions<State>) {
    this.options = options;
    this.nowMs = options.nowMs ?? (() => performance.now());
    this.creditAtMs = this.nowMs();
    this.idsAtStart = new Set(options.marks.map(({ id }) => id));
    this.sequence = options.marks.at(-1)?.sequence ?? 0;
    this.hasMarks = options.marks.length > 0;
  }

  /** Schedules a new mark if one is due. Call it after the replica has handled events. */
  check(replica: ReplicaState<State>): void {
    if (this.isClosed) return;
    // Create the file at the boot, so that no op waits for it.
    if (this.replica === undefined) this.withFile(() => {});
    this.replica = replica;
    const { quarantine, dispute, healed } = replica.divergence;
    // Discard the marks if the state may have diverged. Check `healed` too, which changes with each rebuild of the
    // state, because a short quarantine can begin and end between two calls.
    if (quarantine !== null || dispute !== null || healed !== this.healed) this.discard();
    this.healed = healed;
    this.hasJoined ||= hearsOthers(replica) || replica.head > replica.recovery.foundHead;
    if (this.isScheduled || !this.isDue(replica)) return;
    this.isScheduled = true;
    const waitMs = -this.refill() / timeShare;
    // Mark in the next tick, which comes after this iteration's messages are sent and before any write completes.
    if (waitMs <= 0) process.nextTick(() => this.record());
    else this.timer = setTimeout(() => this.record(), Math.min(Math.ceil(waitMs) + 1, delayMsMax));
  }

  /** Removes all marks, because they may describe a wrong state, which a correct replay would not reproduce. */
  discard(): void {
    if (!this.hasMarks) return;
    this.idsAtStart.clear();
    this.lastId = '';
    this.tried = { head: '', applied: '' };
    this.withFile((file) => {
      file.clear();
      this.hasMarks = false;
    });
  }

  /** Marks the final state, whatever it costs, and syncs the file. */
  async close(): Promise<void> {
    clearTimeout(this.timer);
    this.creditMs = creditMsMax;
    this.record();
    this.abandon();
    clearTimeout(this.syncTimer);
    await this.sync();
    this.file?.close();
  }

  /** Stops marking after a fatal error, which may have left the state half changed. */
  abandon(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
  }

  private isDue(r: ReplicaState<State>): boolean {
    if (!this.hasJoined) return false;
    const head = headOf(r);
    if (head === this.lastId || (head === this.tried.head && r.execution.appliedId === this.tried.applied))
      return false;
    // Do not mark while replaying the log after a boot, because those marks would displace newer ones.
    return trustedState(r) !== null && r.head > 0 && (r.applied >= r.commit || r.applied > r.recovery.foundHead);
  }

  private refill(): number {
    const nowMs = this.nowMs();
    this.creditMs = Math.min(creditMsMax, this.creditMs + (nowMs - this.creditAtMs) * timeShare);
    this.creditAtMs = nowMs;
    return this.creditMs;
  }

  private record(): void {
    this.isScheduled = false;
    const { replica } = this;
    if (this.isClosed || replica === undefined || !this.isDue(replica)) return;
    const applied = replica.execution.appliedId;
    if (this.refill() >= 0) {
      this.tried = { head: headOf(replica), applied };
      this.write(this.previewOf(replica));
    } else if (applied !== this.lastId) this.write(markOfApplied(replica));
    this.creditMs = Math.max(-debtMsMax, this.creditMs - (this.nowMs() - this.creditAtMs));
    this.check(replica);
  }

  private previewOf(replica: ReplicaState<State>): StateMark {
    try {
      return this.options.preview.mark(replica);
    } catch {
      // Ignore an error in previewing an op, which may never commit. If it does, the replica meets the same error and
      // reports it.
      return markOfApplied(replica);
    }
  }

  private write(mark: StateMark): void {
    if (mark.id === this.lastId) return;
    this.lastId = mark.id;
    if (this.idsAtStart.has(mark.id)) return;
    this.withFile((file) => {
      this.hasMarks = true;
      file.write({ sequence: ++this.sequence, code: this.options.code, ...mark });
      this.syncTimer ??= setTimeout(() => void this.sync(), syncAfterMs).unref();
    });
  }

  private withFile(work: (file: StateMarkFile) => void): void {
    try {
      this.file ??= new StateMarkFile(this.options.directory);
      work(this.file);
    } catch (error) {
      this.warn(error);
    }
  }

  private sync(): Promise<void> {
    this.syncTimer = undefined;
    this.syncing = this.syncing.then(() => this.file?.sync()).catch((error) => this.warn(error));
    return this.syncing;
  }

  /** Warns once that the marks cannot be written. They are only a safeguard, so the node keeps serving. */
  private warn(error: unknown): void {
    if (this.hasWarned) return;
    this.hasWarned = true;
    const why = (error as NodeJS.ErrnoException).code ?? String(error);
    const message = `${stateMarksFile} cannot be written (${why}), so the next start may not notice an edited machine; check the data directory`;
    this.options.logger.write('warn', message, {});
  }
}

const headOf = <State>(r: ReplicaState<State>): string => r.wal.entries.get(r.head)?.id ?? '?';
