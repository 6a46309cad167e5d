import type { ClientCommand, KernelError, Lanes, Outcome, Parsed, TimerRun } from '@kimberlite/language';
import { checkedBytesMax } from '@kimberlite/language';
import { isTransactionPart, type MutationChanges, storedForm } from '@kimberlite/language/commands';
import { type MutationWriter, withRun } from '@kimberlite/language/mutations';
import { intOfKey, isSameHash, PackedWriter, utf8Key } from '@kimberlite/language/packed';
import { parseCommand } from '@kimberlite/language/shapes';
import { applyOne } from '../apply/apply.ts';
import type { DueCall, RunOf } from '../apply/run-scheduled.ts';
import { fireInTurns } from '../apply/timers.ts';
import { countCommand, rateWaitUs } from '../commands/tenants/rate-quota.ts';
import { Draft } from '../draft/draft.ts';
import { turnKey } from '../draft/expiry.ts';
import { commandHash, markedHash, recall } from '../draft/idempotency.ts';
import { beginCommand, beginTenant, spentNow } from '../draft/write-limits.ts';
import { SealedRun, SealingWriter } from '../mutations/sealed-run.ts';
import { outgrowsBudget } from '../mutations/store-mutation.ts';
import { tenantDigest } from '../mutations/tenant-digest.ts';
import { callNotRun } from '../rejections/reject-call.ts';
import { rowChecks } from '../rows/row-record.ts';
import { isAway } from '../state/gates.ts';
import type { KernelState } from '../state/state.ts';
import { forkBranch } from '../storage/collections/ordered-map.ts';
import { RecordSlab, slabs } from '../storage/pages/record-slab.ts';
import { carryWrites } from './carry.ts';
import { releaseArguments } from './field-packer.ts';
import { Recording } from './recording.ts';

/** The op that a fork stands for. */
export interface ForkedOp {
  readonly op: number;
  readonly timestamp: number;
  readonly version: number;
}

/**
 * A savepoint rolls back when it gets a rejection. These two placeholders roll back a run that has failed, and a run
 * that has succeeded but must not be kept.
 */
const failed = callNotRun();
const undone = callNotRun();

/**
 * Whether a rejection that arose on a fork can be logged as it is. `QuotaExceeded` cannot, because only the log knows
 * what other tenants have left of the budget. Nor can one whose key has unsorted columns, which packing would reorder.
 */
function mayBeLogged(error: KernelError): boolean {
  const names = 'key' in error ? Object.keys(error.key ?? {}) : [];
  return error.code !== 'QuotaExceeded' && names.every((name, i) => (names[i - 1] ?? '') < name);
}

/**
 * The size of the buffer in which successive forks encode their mutations' changes. They share it, because allocating
 * one costs as much as a small mutation.
 */
const sharedEntriesBytes = 131_072;
let sharedEntries: PackedWriter | undefined;

function entriesBuffer(): PackedWriter {
  // Replace a buffer that is nearly full or has changed size. Terminating a handler may have interrupted its growth.
  if (sharedEntries?.data.byteLength !== sharedEntriesBytes || sharedEntries.length > (3 / 4) * sharedEntriesBytes)
    sharedEntries = new PackedWriter(sharedEntriesBytes);
  return sharedEntries;
}

/**
 * A private continuation of a state, on which the primary runs the functions of its next op. Each run sees the ones
 * before it. The fork only reads what the state holds, so it can be abandoned in the middle of any call. It is valid
 * until the state is written; after that, only `continueFrom` and its sealed runs are of use.
 *
 * A fork keeps no history, and may lack commands. Each run is therefore checked when the log is applied: by its guard,
 * a digest that shows that the tenant is as the run found it, or else by repeating each of its reads.
 */
export class Fork {
  /** @internal */
  readonly sealedRuns = new Map<number, SealedRun>();
  /**
   * Holds the records that this fork writes during `checkingRows`.
   * @internal
   */
  readonly slab = new RecordSlab(true);
  private readonly draft: Draft;
  /** The buffer with the encoded changes of all mutations that this fork has run. */
  private readonly entries = entriesBuffer();
  private readonly entriesFrom = this.entries.length;
  /**
   * The tenants whose mutations are checked by repeating their reads, instead of by a digest of the tenant (a guard).
   */
  private readonly unguarded = new Set<number>();
  /** Whether the fork's rows may differ from their hashes, so that no guard would be sound. */
  private mayBeInconsistent = false;
  /**
   * The tenant and position of the latest guarded run. A run of that tenant at the next position needs no digest of its
   * own, because it relies on this one.
   */
  private readonly last = { tenantId: 0, position: 0 };
  /** The tenant of the op's first mutation, and that tenant's digest before the mutation ran. */
  private first: { readonly tenantId: number; readonly digest: Lanes } | null = null;
  private startPosition = 0;
  /** Whether the op has changed nothing but rows of the tenant in `first`. */
  private hasOnlyRows = true;

  constructor(state: KernelState, op: ForkedOp) {
    this.draft = new Draft({ ...state, branch: forkBranch });
    this.enter(op);
    this.noteBuilds();
  }

  /** Continues with a later op. */
  enter({ op, timestamp, version }: ForkedOp): void {
    this.draft.enterOp(op);
    this.draft.timestamp = timestamp;
    this.draft.enterVersion(version);
    this.first = null;
    this.startPosition = this.draft.position;
    this.hasOnlyRows = true;
  }

  /** @internal */
  get op(): number {
    return this.draft.op;
  }

  /** @internal */
  get position(): number {
    return this.draft.position;
  }

  /**
   * Takes over the current op's writes from `earlier`, the fork that ran the op. Returns false if the op must be
   * applied instead.
   *
   * The guard of the op's first run must hold on this fork, so that the rows and digests end up as on `earlier`. If the
   * log then applies the op differently, the guards of later runs fail.
   * @internal
   */
  continueFrom(earlier: Fork): boolean {
    const { draft } = this;
    const { first } = earlier;
    if (first === null || !earlier.hasOnlyRows || earlier.mayBeInconsistent) return false;
    if (earlier.startPosition !== draft.position || earlier.draft.version !== draft.version) return false;
    if (!isSameHash(first.digest, tenantDigest(draft, first.tenantId))) return false;
    earlier.first = null;
    carryWrites(earlier.draft, draft, first.tenantId);
    return true;
  }

  /** Starts a request. Timers record the session that has set them. */
  beginRequest(session: number): void {
    this.draft.session = session;
  }

  /** Bytes of the rows and messages that the op has written. */
  get writtenBytes(): number {
    return Math.max(this.draft.counters.storedChangeBytes, this.entries.length - this.entriesFrom);
  }

  /**
   * Frees the shared buffers of changes and arguments for the next fork, which reuses them while they are still in the
   * processor's cache. Call it only after the op has been encoded. No `Recording` of any fork may be read afterwards.
   *
   * @internal
   */
  releaseRecordings(): void {
    this.entries.length = this.entriesFrom;
    releaseArguments();
  }

  /**
   * Makes the log check each read of the tenant's later runs. They then conflict only with changes to what they have
   * read.
   */
  checkReadsOf(tenantId: number): void {
    this.unguarded.add(tenantId);
  }

  /**
   * Makes the log check each read of every tenant with a background build. The build's progress decides which writes
   * are valid, and depends on the commands of all tenants, which a fork may lack.
   */
  private noteBuilds(): void {
    for (const at = this.draft.work.ascend(); at.key !== undefined; at.next())
      this.checkReadsOf(intOfKey(at.value.key));
  }

  /**
   * Runs `work`, and compares each row that it reads with its hash. The records that it writes go to `slab`. Enter the
   * sandbox inside `work`, so that terminating a handler cannot skip the cleanup here.
   */
  checkingRows<T>(work: () => T): T {
    rowChecks.isOn = this.draft.rules.logsMutationChanges;
    rowChecks.bytesLeft = checkedBytesMax.write;
    const outer = slabs.current;
    slabs.current = this.slab;
    try {
      return work();
    } finally {
      slabs.current = outer;
      rowChecks.isOn = false;
      rowChecks.foundDamage = false;
    }
  }

  /** Whether a TimerFired would find work of this tenant. */
  isDue(tenantId: number): boolean {
    const turn = turnKey(this.draft, tenantId);
    return turn !== undefined && intOfKey(turn) <= this.draft.timestamp;
  }

  /** Applies a command that precedes a function in the log. */
  apply(command: ClientCommand): void {
    this.applyParsed(parseCommand(command));
  }

  applyParsed(command: Parsed): Outcome {
    const { draft } = this;
    const { position, op, timestamp, version, session } = draft;
    this.hasOnlyRows = false;
    const outcome = applyOne(draft, { position: position + 1, op, timestamp, session, command, version });
    if (command.type !== 'Transaction' && !isTransactionPart(command)) this.noteBuilds();
    return outcome;
  }

  /**
   * Advances the position past commands that the fork does not apply, such as those of unrelated tenants, the steps of
   * a move, and calls that are not run.
   */
  skip(commands: number): void {
    this.draft.position += commands;
  }

  /**
   * Whether a call's outcome does not depend on its handler, which then need not run. That is so if the tenant is
   * missing, frozen, served by another cluster or over its rate quota, or if the idempotency key already has an
   * outcome.
   */
  needsNoRun(tenantId: number, idempotencyId: string | undefined): boolean {
    const { draft } = this;
    const tenant = draft.tenant(tenantId);
    if (tenant === undefined || tenant.isFrozen || isAway(tenant) || rateWaitUs(draft, tenantId) > 0) return true;
    return idempotencyId !== undefined && recall(draft, tenantId, utf8Key(idempotencyId)) !== undefined;
  }

  /** Whether the key's outcome is that of a call with this fingerprint. */
  remembers(tenantId: number, idempotencyId: string, fingerprint: string): boolean {
    const known = recall(this.draft, tenantId, utf8Key(idempotencyId));
    if (known === undefined) return false;
    const hash = commandHash({ type: 'Transaction', tenantId, if: [], commands: [], fingerprint });
    return known.commandHash === markedHash(hash).hex();
  }

  /**
   * Records one transaction. Its writes stay in the fork if `handler` returns true, which it must not do after a
   * rejected write.
   */
  record(tenantId: number, handler: (recording: Recording) => boolean): void {
    const { draft, last } = this;
    draft.position += 1;
    beginTenant(draft, tenantId);
    const recording = new Recording(draft, tenantId, this.isGuarded(tenantId));
    const follows = last.tenantId === tenantId && last.position === draft.position - 1;
    const { revocations } = draft;
    if (this.attempt(recording, handler, follows, true)) {
      this.hasOnlyRows &&=
        recording.run?.changes != null && tenantId === this.first?.tenantId && draft.revocations === revocations;
      countCommand(draft, { type: 'Transaction', tenantId, if: [], commands: recording.writes });
      if (draft.effects.length > 0) draft.effects.length = 0;
    }
    if (recording.run?.changes == null) return;
    last.tenantId = tenantId;
    last.position = draft.position;
  }

  /**
   * Makes the next mutation carry its own digest of the tenant, instead of relying on the previous one. Call it if the
   * latest call is logged without its recorded run.
   */
  forgetRun(): void {
    this.last.tenantId = 0;
  }

  /**
   * Does the work of a TimerFired. `handler` records each due mutation, or returns undefined to leave its timer due.
   */
  fireTimers(handler: (due: DueCall, recording: Recording) => TimerRun | undefined, mayGrow = true): void {
    const { draft } = this;
    draft.position += 1;
    this.hasOnlyRows = false;
    const runOf: RunOf = (due, hasConflicted) => {
      const { spent, changedRowBytes } = draft.counters;
      const recording = new Recording(draft, due.tenantId, !hasConflicted && this.isGuarded(due.tenantId));
      let recorded = undefined as TimerRun | undefined;
      const succeeds = (): boolean => {
        recorded = handler(due, recording);
        return recorded !== undefined && recorded.transaction.failure === undefined;
      };
      beginCommand(draft);
      // Record the run and roll it back. The timer then applies the recorded transaction, exactly as it will in the
      // log.
      this.attempt(recording, succeeds, false, false);
      draft.counters.spent = spent;
      draft.counters.changedRowBytes = changedRowBytes;
      return recorded?.run === undefined ? recorded : withRun(recorded, recording.run);
    };
    fireInTurns(draft, { runOf, mayGrow });
  }

  private isGuarded(tenantId: number): boolean {
    return this.draft.rules.logsMutationChanges && !this.mayBeInconsistent && !this.unguarded.has(tenantId);
  }

  /** Runs a handler under a savepoint, and completes its recording. Returns whether it has succeeded. */
  private attempt(
    recording: Recording,
    handler: (recording: Recording) => boolean,
    follows: boolean,
    keepsWrites: boolean,
  ): boolean {
    const { draft } = this;
    const { position, usedBytes } = draft;
    const writer = recording.run === undefined ? null : new SealingWriter(this.entries, draft, recording.tenantId);
    const digest = writer === null || follows ? null : tenantDigest(draft, recording.tenantId);
    draft.context.mutationWriter = writer;
    const problem = draft.atomically(() => {
      if (!handler(recording)) return failed;
      if (outgrowsBudget(draft, usedBytes)) writer?.abandon();
      if (!keepsWrites) draft.defer(() => undone);
      return undefined;
    }, null);
    draft.context.mutationWriter = null;
    const hasSucceeded = problem === undefined || problem === undone;
    if (!hasSucceeded && problem !== failed) recording.rejection = problem;
    this.mayBeInconsistent ||= recording.isWriting || rowChecks.foundDamage;
    if (writer === null || rowChecks.foundDamage) return hasSucceeded;
    const { tenantId } = recording;
    const changes = this.changesOf(recording, writer, hasSucceeded);
    recording.run = { position, digest, changes };
    if (digest !== null) this.first ??= { tenantId, digest };
    const basis = digest ?? this.sealedRuns.get(position - 1);
    if (keepsWrites && changes !== null && basis !== undefined && !this.mayBeInconsistent)
      this.sealedRuns.set(position, new SealedRun(tenantId, basis, writer.changes));
    return hasSucceeded;
  }

  /** The rows that a run has changed. Null if the log must hold the run's commands instead. */
  private changesOf(
    { writes: parts, rejection: error }: Recording,
    writer: MutationWriter,
    hasSucceeded: boolean,
  ): MutationChanges | null {
    const { entries } = this;
    if (!writer.isComplete) return null;
    if (!hasSucceeded) writer.abandon();
    const rejection = error && storedForm(error);
    if (error !== undefined && (rejection === undefined || !mayBeLogged(error))) return null;
    const { commandWork: work, commandSurcharge: surcharge } = spentNow(this.draft);
    // Refer to the shared buffer without copying. That is safe: terminating a later handler can interrupt the buffer's
    // growth, but cannot change bytes that are already written.
    return { parts, work, surcharge, rejection, memory: entries, from: writer.from, to: entries.length };
  }
}
