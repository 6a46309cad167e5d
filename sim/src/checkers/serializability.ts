import { decodeValue } from '@kimberlite/client/internal';
import { type KernelState, type Outcome, query, showRow, type TimerRun, type WriteToLog } from '@kimberlite/kernel';
import { firstVersion, isInForce } from '@kimberlite/vsr';
import type { ProgramCall } from '../workloads/program-calls.ts';
import {
  type Item,
  itemTable,
  programTenants,
  programInbox,
  type Trace,
  traceTable,
  type WriteStep,
} from '../workloads/programs.ts';
import type { Checker, Fail, World } from './checker.ts';
import { textOf } from './idempotency.ts';
import type { Ledger, LedgerEntry } from './ledger.ts';
import type { Readable } from './reference.ts';
import {
  emptyTenant,
  nextDueAt,
  type PendingTimer,
  rowsOf,
  runProgram,
  type TenantModel,
  write,
} from './program-model.ts';
import { Timeline } from './timeline.ts';

/** The members of a logged command that the checker uses. It never looks at `reads`. */
interface Logged {
  readonly type?: string;
  readonly tenantId?: number;
  readonly table?: string;
  readonly row?: Item;
  readonly key?: Pick<Item, 'id'>;
  readonly add?: Pick<Item, 'value'>;
  readonly where?: Pick<Item, 'shelf'>;
  readonly runs?: readonly TimerRun[];
}

/** Ops that may commit while a timer is due. A slow op leaves a timer for a later one, so a few are normal. */
const overdueOpsMax = 60;

/**
 * The error codes after which a timer's mutation is retried. The workload's timer mutations never throw, so these codes
 * mean that the mutation was terminated or missing.
 */
const passingFailures: ReadonlySet<unknown> = new Set(['FunctionFailed', 'FunctionNotFound']);

/** A write outside a transaction, and its value. */
function plainWrite({ type, table, row, key, add, where }: Logged): readonly [WriteStep, number] | null {
  if (table !== itemTable) return null;
  if (row !== undefined) return [{ type: type === 'Insert' ? 'insert' : 'put', ...row }, row.value];
  if (key !== undefined) return [{ type: add === undefined ? 'remove' : 'add', ...key }, add?.value ?? 0];
  return where === undefined ? null : [{ type: 'clear', ...where }, 0];
}

function returnedTrace(outcome: Outcome): Trace | null {
  if (!outcome.ok || outcome.isReplay || outcome.result === undefined || !('row' in outcome.result)) return null;
  return decodeValue(String(outcome.result.row['json'])) as Trace;
}

class Serializability {
  private readonly fail: Fail;
  /** By log position: each tenant's model after the command at that position. */
  private readonly states = new Timeline<ReadonlyMap<number, TenantModel>>(new Map());
  /** The position of the current command. */
  private position = 0;
  private tenants = new Map<number, TenantModel>();
  /** By tenant: the rows according to the changes that the kernel has reported. */
  private readonly stored = new Map(programTenants.map((tenantId) => [tenantId, new Map<number, Item>()]));
  /** By program: where it committed. Timers are left out. */
  private readonly commits = new Map<number, { readonly position: number; readonly trace: Trace }>();
  /** By timer and due time: the first op that found it due. */
  private readonly dueSince = new Map<string, number>();
  private ops = 0;
  private lastOp = 0;
  private readonly notApplied: number[] = [];
  /** What the model has sent in the current request. */
  private messages: number[] = [];

  constructor(fail: Fail) {
    this.fail = fail;
  }

  private expectSame(what: () => string, is: unknown, should: unknown): void {
    if (textOf(is) === textOf(should)) return;
    this.fail('serializability', `${what()} ${JSON.stringify(is)}; in position order it is ${JSON.stringify(should)}`);
  }

  private modelOf(tenantId: number): TenantModel {
    return this.tenants.get(tenantId) ?? emptyTenant;
  }

  private update(tenantId: number, change: Partial<TenantModel>): void {
    this.tenants = new Map(this.tenants).set(tenantId, { ...this.modelOf(tenantId), ...change });
  }

  onEntry(entry: LedgerEntry): void {
    for (const [index, outcome] of entry.outcomes.entries()) {
      this.position = entry.position + index;
      this.onCommand(entry, entry.commands[index] ?? {}, outcome);
      this.states.add(this.position, this.tenants);
    }
    const sent = entry.effects.flatMap((effect) =>
      effect.type === 'SendMessage' && effect.inbox === programInbox ? Number(effect.message) : [],
    );
    this.expectSame(() => `the calls up to position ${entry.positionAfter} send`, sent, this.messages);
    this.messages = [];
    // Count ops instead of using their numbers, which jump when a tenant moves to another cluster.
    if (entry.request.op !== this.lastOp) this.ops += 1;
    this.lastOp = entry.request.op;
    for (const [tenantId, { timers }] of this.tenants) {
      const { op, timestamp } = entry.request;
      for (const [name, { dueAt, isDelayed }] of timers) {
        if (dueAt > timestamp || isDelayed) continue;
        const what = `timer ${name} of tenant ${tenantId}, due at ${dueAt},`;
        const since = this.dueSince.get(what) ?? this.ops;
        this.dueSince.set(what, since);
        if (this.ops - since > overdueOpsMax)
          this.fail('liveness', `${what} has waited for ${overdueOpsMax} ops, up to op ${op}`);
      }
    }
  }

  private onCommand(entry: LedgerEntry, command: Logged, outcome: Outcome): void {
    const { position } = this;
    const { timestamp } = entry.request;
    const { tenantId = 0, type, runs = [] } = command;
    if (type !== 'TimerFired' && !programTenants.includes(tenantId)) return;
    const plain = plainWrite(command);
    if (plain !== null) {
      const items = new Map(this.modelOf(tenantId).items);
      const result = write(items, ...plain);
      const what = (): string => `the error of ${JSON.stringify(command)} at position ${position} is`;
      this.expectSame(what, outcome.ok ? null : outcome.error.code, typeof result === 'string' ? result : null);
      this.update(tenantId, { items });
    }
    const returned = returnedTrace(outcome);
    if (returned !== null) this.onCommit(tenantId, returned, timestamp, true);
    for (const effect of entry.effects) {
      if (effect.type === 'WriteToLog' && effect.position === position) this.onChange(effect, timestamp);
    }
    for (const run of runs) if (passingFailures.has(run.transaction.failure)) this.onFailedRun(run, entry);
    for (const [id, stored] of this.stored) {
      const what = (): string => `after position ${position}, the table of tenant ${id} is`;
      this.expectSame(what, rowsOf(stored), rowsOf(this.modelOf(id).items));
    }
  }

  private onChange(effect: WriteToLog, timestamp: number): void {
    const { tenantId, table, columns, before, after } = effect;
    const changed = after ?? before;
    if (changed === null || !programTenants.includes(tenantId)) return;
    const row = showRow(columns, changed);
    if (table === traceTable) {
      const trace: Trace = JSON.parse(String(row['trace']));
      return this.onCommit(tenantId, trace, timestamp, trace.timer !== undefined);
    }
    if (after === null) this.stored.get(tenantId)?.delete(Number(row['id']));
    else this.stored.get(tenantId)?.set(Number(row['id']), row as Item);
  }

  private onCommit(tenantId: number, trace: Trace, timestamp: number, isMutation: boolean): void {
    const { position } = this;
    const { program, salt, timer } = trace;
    const first = this.commits.get(program.id);
    if (first !== undefined)
      return this.fail('serializability', `call ${program.id} commits twice, at ${first.position} and ${position}`);
    if (timer === undefined) this.commits.set(program.id, { position, trace });
    else this.onTimerRun(tenantId, timer, program.id, timestamp);
    const { seen, code, after, messages } = runProgram(this.modelOf(tenantId), program, {
      salt,
      timestamp,
      isMutation,
    });
    const what = (): string => `${JSON.stringify(program)} commits at position ${position}, but what it saw is`;
    this.expectSame(what, trace.seen, seen);
    this.expectSame(() => `the error of ${JSON.stringify(program)} at position ${position} is`, null, code);
    this.update(tenantId, after);
    this.messages.push(...messages);
  }

  private onTimerRun(tenantId: number, name: string, programId: number, timestamp: number): void {
    const timers = new Map(this.modelOf(tenantId).timers);
    const pending = timers.get(name);
    if (pending?.step.program.id !== programId || pending.dueAt > timestamp) {
      const what = `timer ${name} of tenant ${tenantId} commits at position ${this.position}`;
      return this.fail('serializability', `${what}, but it is not due: it has run already, was replaced or is early`);
    }
    const { step, dueAt, untilMs } = pending;
    if (Math.floor(timestamp / 1000) >= untilMs) timers.delete(name);
    else timers.set(name, { step, untilMs, dueAt: nextDueAt(step, dueAt, timestamp) });
    this.update(tenantId, { timers });
  }

  private onFailedRun({ timer, transaction: { tenantId }, dueAt }: TimerRun, { request }: LedgerEntry): void {
    const { timers } = this.modelOf(tenantId);
    const pending = timers.get(timer);
    if (pending?.dueAt !== dueAt) return;
    const isRetried = isInForce('timer-retries', request.version ?? firstVersion);
    const failed: PendingTimer = { isDelayed: true, ...(!isRetried && { mayHaveFailed: true }), ...pending };
    this.update(tenantId, { timers: new Map(timers).set(timer, failed) });
  }

  /**
   * Checks that each timer that waits for a retry is still pending with its due time. A check at the end of the run
   * would be too late, because most timers are replaced by then.
   */
  onState(state: KernelState): void {
    if (state.position !== this.states.end) return;
    for (const [tenantId, { timers }] of this.tenants) {
      for (const [timer, { dueAt, isDelayed, mayHaveFailed }] of timers) {
        if (!isDelayed || mayHaveFailed) continue;
        const found = query(state, { tenantId, table: '$timers', where: { timer, state: 'pending', dueAt } });
        if (found.ok && found.value.rows.length === 1) continue;
        this.fail('timers', `timer ${timer} of tenant ${tenantId} is not retried for its due time ${dueAt}`);
      }
    }
  }

  onCall({ kind, tenantId, program, floor, isShared, end }: ProgramCall): void {
    if (end.type !== 'read' && end.type !== 'outcome') {
      if (end.type !== 'unknown' && !isShared) this.notApplied.push(program.id);
      return;
    }
    const position = end.type === 'read' ? end.position : end.outcome.position;
    const what = (verb: string) => (): string => `${kind} ${JSON.stringify(program)} at position ${position} ${verb}`;
    // A read sees the state at its position. A command sees the state just before its own position.
    const seenAt = end.type === 'read' ? position : position - 1;
    if (seenAt < floor && !isShared)
      return this.fail('serializability', what(`began after position ${floor} was acknowledged`)());
    const state = this.states.at(seenAt);
    if (state === undefined) return this.fail('serializability', what('is beyond the log')());
    if (end.type === 'outcome' && end.outcome.ok)
      return this.expectSame(what('returns'), { position, trace: end.trace }, this.commits.get(program.id) ?? null);
    const run = { salt: end.trace?.salt ?? 0, timestamp: 0, isMutation: kind === 'mutation' };
    const { seen, code } = runProgram(state.get(tenantId) ?? emptyTenant, program, run);
    if (end.type === 'outcome' && !end.outcome.ok) this.expectSame(what('has the error'), end.outcome.error.code, code);
    if (end.trace !== undefined) this.expectSame(what('saw'), end.trace.seen, seen);
    // The program must never commit, unless its handler failed and another call shares its idempotency key. A key does
    // not remember such a failure, so the other call may commit.
    if (!isShared || code !== 'FunctionFailed') this.notApplied.push(program.id);
  }

  onEnded(isIdle: boolean): void {
    for (const id of this.notApplied) {
      const commit = this.commits.get(id);
      if (commit !== undefined)
        this.fail('serializability', `call ${id} was reported to change nothing, but commits at ${commit.position}`);
    }
    if (!isIdle) return;
    for (const [tenantId, { timers }] of this.tenants) {
      for (const [name, { step, mayHaveFailed }] of timers) {
        if (mayHaveFailed && step.timing === 'once') continue;
        this.fail('liveness', `timer ${name} of tenant ${tenantId} has not run although the cluster is idle`);
      }
    }
  }
}

/**
 * Mutations, timers that call one, and transactions that read are strictly serializable in position order.
 *
 * - Each that commits saw what it sees when a model runs it at its position, and makes the model's changes and
 *   messages.
 * - A rejected call, a query function and a read-only transaction match the model at the position that they report.
 * - No call takes effect before a position that was acknowledged when it began.
 * - A call commits at most once, and a timer once per due time. A timer that waits too long fails as `liveness`, and
 *   one that is not retried after its mutation was missing or terminated as `timers`.
 */
export function serializability(
  { flips }: Pick<World, 'flips'>,
  ledger: Pick<Ledger, 'onEntry'>,
  fail: Fail,
  readable: Readable,
): Checker {
  const checker = new Serializability(fail);
  ledger.onEntry((entry) => checker.onEntry(entry));
  return {
    name: 'serializability',
    executed: ({ replica, applied }) => {
      if (!flips.has(replica)) checker.onState(readable(applied.state));
    },
    programEnded: (call) => checker.onCall(call),
    ended: ({ replicas }) => checker.onEnded(replicas.length > 0),
  };
}
