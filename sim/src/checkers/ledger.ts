import { createKernelStateMachine } from '@kimberlite/adapter';
import { bytesEqual, protocolVersion, stateHashInterval } from '@kimberlite/base';
import { type Command, type Effect, isCrowdedOut, type KernelState, type Outcome, stateHash } from '@kimberlite/kernel';
import { type AppliedRequest, firstVersion } from '@kimberlite/vsr';
import { decodeCommands, decodeOutcomes, isHaltedReply } from '@kimberlite/wire';
import type { Flips } from '../nemesis/memory-flips.ts';
import type { Checker, Execution, Fail } from './checker.ts';

/** One request, as executed by the first replica to reach it. */
export interface LedgerEntry {
  /** Index among all executed requests, from 0. */
  readonly index: number;
  readonly replica: number;
  readonly request: AppliedRequest;
  readonly reply: Uint8Array;
  readonly effects: readonly Effect[];
  /**
   * The request's commands. If the request halted partway, each command that its client must send again is replaced by
   * `skipped`.
   */
  readonly commands: readonly unknown[];
  /** One per command. */
  readonly outcomes: readonly Outcome[];
  /** The position of its first command; `positionAfter` is that of its last. */
  readonly position: number;
  readonly positionAfter: number;
  /** The state's incremental digest. The state hash also covers `budgetBytes`. */
  readonly digest: KernelState['digest'];
  readonly budgetBytes: number;
  /** What the request counts towards the next checkpoint. */
  readonly replayUs: number;
  /** The whole state's hash; only for ops at which replicas report it. */
  readonly stateHash: string | null;
}

/** What the models of the workloads read: a cluster's ledger, or a tenant's across its moves. */
export type LedgerView = Pick<Ledger, 'entries' | 'at' | 'onEntry'>;

/** An execution and its index in the ledger. */
interface IndexedExecution {
  readonly at: number;
  readonly execution: Execution;
}

/** Compares states without hashing. The caller has already compared position, op and timestamp. */
export function sameState(state: KernelState, { digest, budgetBytes }: LedgerEntry): boolean {
  const { a, b, c, d } = state.digest;
  return digest.a === a && digest.b === b && digest.c === c && digest.d === d && state.budgetBytes === budgetBytes;
}

const { restoreReply } = createKernelStateMachine();

const describe = ({ op, client, session }: AppliedRequest): string => `op ${op}, a request of ${client}/${session}`;

const sameRequest = (a: AppliedRequest, b: AppliedRequest): boolean =>
  a.op === b.op &&
  a.timestamp === b.timestamp &&
  a.version === b.version &&
  a.session === b.session &&
  a.client === b.client &&
  bytesEqual(a.body, b.body);

/**
 * Returns the form of the reply that must be equal on all replicas. While an older protocol version is in force, that
 * is the stored reply, because the primary rewords the one that it sends for commands of a newer version.
 */
export function replyOf({ request, applied: { reply, storedReply } }: Execution): Uint8Array {
  if (storedReply === undefined || request.version === protocolVersion) return reply;
  return request.version === firstVersion ? storedReply : (restoreReply?.(storedReply) ?? storedReply);
}

export const skipped = { type: 'Skipped' } as const;

const isNotRun = (outcome: Outcome | undefined): boolean => outcome?.ok === false && isCrowdedOut(outcome.error);

/**
 * Whether the request may advance the position by more than its number of commands. Only the steps that move a tenant
 * into the cluster do.
 */
function mayJump([first]: readonly unknown[]): boolean {
  const command = first as Command | null | undefined;
  return command?.type === 'MoveTenant' && (command.step === 'store' || command.step === 'activate');
}

function entryOf(execution: Execution, index: number, before: number): LedgerEntry {
  const { replica, request } = execution;
  const { state, effects } = execution.applied;
  const reply = replyOf(execution);
  const [decoded, replied] = [decodeCommands(request.body), decodeOutcomes(reply)];
  const commands = decoded.ok ? decoded.value : [];
  const outcomes = replied.ok ? replied.value : [];
  return {
    index,
    replica,
    request,
    reply,
    effects,
    commands: isHaltedReply(reply)
      ? commands.map((command, i) => (isNotRun(outcomes[i]) ? skipped : command))
      : commands,
    outcomes,
    position: mayJump(commands) ? Math.max(before + 1, state.position) : before + 1,
    positionAfter: state.position,
    digest: state.digest,
    budgetBytes: state.budgetBytes,
    replayUs: execution.applied.replayUs ?? 0,
    stateHash: request.op % stateHashInterval === 0 ? stateHash(state) : null,
  };
}

/**
 * Every executed request in log order. Each replica, in each boot, must execute the same requests in the same order and
 * produce the same state, reply and number of effects. The first replica to execute a request records it, and later
 * ones are compared byte by byte, so nothing is decoded twice.
 */
export class Ledger {
  readonly checker: Checker;
  readonly entries: LedgerEntry[] = [];
  private readonly flips: Flips;
  private readonly nowUs: () => number;
  private readonly fail: Fail;
  private readonly atPosition = new Map<number, LedgerEntry>();
  /**
   * Checks that must wait for the ledger to catch up, by replica. A replica whose memory was once corrupted may restore
   * a checkpoint that is ahead of the ledger; this holds the restored state and what the replica has executed since.
   */
  private readonly deferred = new Map<number, { readonly state: KernelState; readonly executions: Execution[] }>();
  private readonly firstOf = new Map<number, number>();
  private readonly listeners: ((entry: LedgerEntry) => void)[] = [];
  /** The latest execution by a corrupted replica, if it is ahead of the ledger. */
  private ahead: IndexedExecution | null = null;
  /**
   * Executions ahead of the ledger, for each replica that has restored a correct state but still counts as corrupted.
   * They enter the ledger once it no longer does, because clients receive its replies from then on.
   */
  private readonly rebuilt = new Map<number, IndexedExecution[]>();
  /** Entries that each replica has executed in this boot. */
  private readonly cursors: number[] = [];

  constructor(flips: Flips, nowUs: () => number, fail: Fail) {
    this.flips = flips;
    this.nowUs = nowUs;
    this.fail = fail;
    flips.onEnded((replica) => this.onCorruptionEnded(replica));
    this.checker = {
      name: 'state-hash',
      executed: (execution) => this.onExecuted(execution),
      restored: (replica, state) => this.onRestored(replica, state),
      down: (replica) => {
        this.cursors[replica] = 0;
        this.deferred.delete(replica);
        this.rebuilt.delete(replica);
      },
      ended: ({ replicas }) => {
        const { length } = this.entries;
        for (const { self } of replicas) {
          const reached = this.cursors[self] ?? 0;
          if (reached === length) continue;
          fail('nothing-lost', `replica ${self} ends with ${reached} requests executed, others with ${length}`);
        }
      },
    };
  }

  /** The entry whose commands include that position. */
  at(position: number): LedgerEntry | undefined {
    return this.atPosition.get(position);
  }

  lastOf(op: number): LedgerEntry | undefined {
    let index = this.firstOf.get(op);
    if (index === undefined) return undefined;
    while (this.entries[index + 1]?.request.op === op) index += 1;
    return this.entries[index];
  }

  /** Whether the replica has executed entry `index` in this boot. */
  reached(replica: number, index: number): boolean {
    return (this.cursors[replica] ?? 0) > index;
  }

  onEntry(listener: (entry: LedgerEntry) => void): void {
    this.listeners.push(listener);
  }

  private onExecuted(execution: Execution): void {
    const deferred = this.deferred.get(execution.replica);
    if (deferred !== undefined) return void deferred.executions.push(execution);
    const at = this.cursors[execution.replica] ?? 0;
    this.cursors[execution.replica] = at + 1;
    // A corrupted replica never defines an entry; the first correct replica to reach it does.
    const entry = this.entries[at];
    if (this.flips.has(execution.replica)) {
      this.ahead = entry === undefined ? { at, execution } : null;
      if (entry !== undefined) return this.compareFlipped(execution, entry);
      this.rebuilt.get(execution.replica)?.push({ at, execution });
      return this.flips.executed(execution.replica, false);
    }
    this.recordOrCompare({ at, execution });
  }

  private recordOrCompare({ at, execution }: IndexedExecution): void {
    const entry = this.entries[at];
    if (entry === undefined) this.write(execution);
    else this.compare(execution, entry);
  }

  private compareFlipped(execution: Execution, entry: LedgerEntry): void {
    const { replica, request, applied } = execution;
    const isSame = sameRequest(entry.request, request) && sameState(applied.state, entry);
    this.flips.executed(replica, isSame && bytesEqual(replyOf(execution), entry.reply));
  }

  private onCorruptionEnded(replica: number): void {
    const executions = this.rebuilt.get(replica) ?? [];
    this.rebuilt.delete(replica);
    for (const indexed of executions) this.recordOrCompare(indexed);
  }

  /** A restored checkpoint must equal the ledger's state at its position. The replica's cursor continues from there. */
  private onRestored(replica: number, state: KernelState): void {
    this.deferred.delete(replica);
    this.rebuilt.delete(replica);
    const entry = state.position === 0 ? undefined : this.atPosition.get(state.position);
    const isAhead = state.position > (this.entries.at(-1)?.positionAfter ?? 0);
    if (isAhead && this.flips.wasEver(replica)) {
      // The checkpoint may contain the corruption, so the replica's frames to clients are dropped until the ledger
      // catches up.
      if (this.flips.has(replica)) this.flips.restoredCorrupted(replica);
      else this.flips.leftInCheckpoint(replica, this.nowUs());
      this.deferred.set(replica, { state, executions: [] });
      return;
    }
    this.cursors[replica] = entry === undefined ? 0 : entry.index + 1;
    const isSame = state.position === 0 || (entry?.positionAfter === state.position && sameState(state, entry));
    if (isSame) {
      if (this.flips.has(replica)) this.rebuilt.set(replica, []);
      return this.flips.restored(replica);
    }
    if (this.flips.has(replica) || this.flips.leftInCheckpoint(replica, this.nowUs())) {
      return this.flips.restoredCorrupted(replica);
    }
    this.fail(
      'state-hash',
      `replica ${replica} loads a checkpoint at ${state.position} with a state that no replica had`,
    );
  }

  private write(execution: Execution): void {
    const { entries, atPosition } = this;
    const before = entries.at(-1)?.positionAfter ?? 0;
    const entry = entryOf(execution, entries.length, before);
    const { op } = entry.request;
    const count = entry.outcomes.length;
    // Each command must advance the position by one and have one outcome. An undecodable body has no commands, but
    // counts as one rejected command.
    if (
      entry.positionAfter !== entry.position + count - 1 ||
      (entry.commands.length > 0 && count !== entry.commands.length)
    ) {
      const moved = `moves the position from ${before} to ${entry.positionAfter}`;
      this.fail('state-hash', `${describe(entry.request)} ${moved}`);
    }
    for (const effect of entry.commands.includes(skipped) ? entry.effects : []) {
      if (effect.type === 'WriteToLog' && entry.commands[effect.position - entry.position] === skipped)
        this.fail('honest-outcomes', `the command at position ${effect.position} is reported as not run, but writes`);
    }
    entries.push(entry);
    if (!this.firstOf.has(op)) this.firstOf.set(op, entry.index);
    for (let position = entry.position; position <= entry.positionAfter; position++) atPosition.set(position, entry);
    for (const listener of this.listeners) listener(entry);
    this.checkDeferred(entry);
    const { ahead } = this;
    if (ahead === null || ahead.at !== entry.index) return;
    this.ahead = null;
    if (this.flips.has(ahead.execution.replica)) this.compareFlipped(ahead.execution, entry);
  }

  /** Checks the replicas whose restored checkpoint the ledger has just reached. */
  private checkDeferred(entry: LedgerEntry): void {
    for (const [replica, { state, executions }] of [...this.deferred]) {
      if (state.position !== entry.positionAfter) continue;
      this.onRestored(replica, state);
      for (const execution of executions) this.onExecuted(execution);
    }
  }

  private compare(execution: Execution, entry: LedgerEntry): void {
    const { replica, request, applied } = execution;
    const { fail } = this;
    const who = (): string => `replica ${entry.replica} executed ${describe(entry.request)}`;
    if (!sameRequest(entry.request, request)) {
      return fail('agreement', `${who()}; there replica ${replica} executes ${describe(request)}`);
    }
    if (applied.state.position !== entry.positionAfter || !sameState(applied.state, entry)) {
      return fail('state-hash', `${who()}; replica ${replica} reaches a different state at ${applied.state.position}`);
    }
    if (!bytesEqual(replyOf(execution), entry.reply))
      fail('state-hash', `${who()}; replica ${replica} produces a different reply`);
    if ((applied.replayUs ?? 0) !== entry.replayUs)
      fail('replay-bound', `${who()}; replica ${replica} counts ${applied.replayUs} us, not ${entry.replayUs}`);
    if (applied.effects.length !== entry.effects.length) {
      fail('effects', `${who()}; replica ${replica} produces different effects`);
    }
  }
}
