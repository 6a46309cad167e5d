import { assert } from '@kimberlite/base';
import type { Effect, KernelError, LoggedCommand, Outcome, Parsed, ParsedCommand } from '@kimberlite/language';
import { isCrowdedOut, outcomeReserveBytes } from '@kimberlite/language';
import { addsData, partsOf, restoreOutcome, storeOutcome, takesIdempotencyId } from '@kimberlite/language/commands';
import { utf8Key } from '@kimberlite/language/packed';
import { duplicateIdempotencyId, foreignIdempotencyId } from '@kimberlite/language/rejections';
import { parseCommand } from '@kimberlite/language/shapes';
import { returnAgain } from '../commands/rows/returning.ts';
import { prefetchRows } from '../commands/rows/upcoming-rows.ts';
import { isSkipped } from '../commands/schema/skip-schema.ts';
import { trimWindow } from '../commands/tenants/evict-outcomes.ts';
import { alertOfBudget, alertOfUse, isBudgetNearlyUsed, noteUse } from '../commands/tenants/quota-alerts.ts';
import { countCommand, rateProblem } from '../commands/tenants/rate-quota.ts';
import { reclaim } from '../commands/tenants/reclaim.ts';
import { Draft } from '../draft/draft.ts';
import {
  commandHash,
  hasFingerprint,
  markedHash,
  recall,
  remember,
  shareIn,
  windowTenant,
} from '../draft/idempotency.ts';
import { beginTenant } from '../draft/write-limits.ts';
import { upgradeAccounting } from '../legacy/upgrade-accounting.ts';
import { withVersion1Wording } from '../legacy/version-1-wording.ts';
import { tenantFrozen } from '../rejections/reject-move.ts';
import { movedProblem } from '../state/gates.ts';
import { mayReplay, type OutcomeOwner } from '../state/outcome-owner.ts';
import type { KernelState } from '../state/state.ts';
import { continueWork } from './continue-work.ts';
import { execute } from './execute.ts';
import { emitTimer } from './timers.ts';

/** A committed command with the metadata assigned by consensus. */
export interface CommittedCommand<C = LoggedCommand> {
  /** One more than the position of the state it is applied to. Every command has one, rejected ones too. */
  readonly position: number;
  /** The op of its prepare. Several commands may share one. */
  readonly op: number;
  /** The op's timestamp, in microseconds since 1970. It never decreases. */
  readonly timestamp: number;
  /** The session that sent it, which NotifyClient reports. */
  readonly session: number;
  /** The idempotency key, in place of any that the command itself has. */
  readonly idempotencyId?: string;
  readonly command: C;
  /** The protocol version in force. @default 1 */
  readonly version?: number;
  /**
   * Whether this command must not overtake the previous one. If that one is rejected by a limit that it shares with
   * other commands, this one is rejected too.
   */
  readonly isChained?: boolean;
  /** The command's sender, if the log describes one, which it can from protocol version 4. */
  readonly owner?: OutcomeOwner | undefined;
  /** Names the caller's share of the idempotency window (see key-shares.ts). Needs protocol version 6. */
  readonly share?: string | undefined;
  /** The op's limit for the rows of an UpdateWhere, a DeleteWhere or due work. That needs protocol version 5. */
  readonly rowsMax?: number | undefined;
}

export type Applied =
  | { readonly ok: true; readonly state: KernelState; readonly effects: readonly Effect[] }
  | {
      readonly ok: false;
      readonly error: KernelError;
      readonly state: KernelState;
      readonly effects: readonly Effect[];
    };

export interface AppliedBatch {
  readonly state: KernelState;
  /** One outcome per command, in order. */
  readonly outcomes: readonly Outcome[];
  /** One list per command, in order. */
  readonly effects: readonly (readonly Effect[])[];
}

function reject(draft: Draft, error: KernelError): Outcome {
  draft.rejected++;
  return { ok: false, error, position: draft.position };
}

/**
 * Whether a command has no effect, so that even a frozen tenant accepts it. That covers an application's start-up
 * commands, and transactions that only read.
 */
const changesNothing = (draft: Draft, command: Parsed): boolean =>
  command.type === 'Transaction'
    ? partsOf(command).length === 0 && command.result === undefined && command.failure === undefined
    : isSkipped(draft, command);

/** Rejections whose cause is temporary: a retry may succeed, although not soon. */
const passingCodes: readonly KernelError['code'][] = ['TenantFrozen', 'MoveConflict'];

/** Runs a command that was not seen before. */
function runFirst(draft: Draft, command: Parsed): Outcome {
  draft.context.result = undefined;
  const tenantId = windowTenant(command);
  const tenant = draft.tenant(tenantId);
  if (tenant?.isFrozen === true && !changesNothing(draft, command)) return reject(draft, tenantFrozen(tenantId));
  const hasRate = tenant !== undefined && tenant.rate !== null;
  const tooFast = hasRate ? rateProblem(draft, command) : undefined;
  if (tooFast !== undefined) return reject(draft, tooFast);
  noteUse(tenant);
  const effectCount = draft.effects.length;
  const error = execute(draft, command);
  const { position, op, timestamp } = draft;
  const { result } = draft.context;
  if (error !== undefined) {
    assert(draft.effects.length === effectCount, 'a rejected command has no effects but its notification');
    draft.rejected++;
    return { ok: false, error, position };
  }
  if (draft.context.timerMoved) emitTimer(draft);
  if (hasRate) countCommand(draft, command);
  alertOfUse(draft, command.type === 'SetQuota' ? command.tenantId : tenantId);
  draft.applied++;
  return result === undefined
    ? { ok: true, position, op, timestamp, isReplay: false }
    : { ok: true, position, op, timestamp, isReplay: false, result };
}

const retriesRejected = (command: ParsedCommand): boolean =>
  'retryRejected' in command && command.retryRejected === true;

/** Runs a command once per idempotency key. A repeat gets the first outcome and changes nothing. */
function runOnce(
  draft: Draft,
  command: ParsedCommand,
  id: string,
  sender?: OutcomeOwner,
  loggedShare?: string,
): Outcome {
  const owner = hasFingerprint(command) ? sender : undefined;
  const tenantId = windowTenant(command);
  const idKey = utf8Key(id);
  const known = recall(draft, tenantId, idKey);
  const plainHash = commandHash(command);
  const hash = draft.rules.marksCommandHashes ? markedHash(plainHash) : plainHash;
  if (known !== undefined) {
    draft.replayed++;
    const knownHash = known.commandHash;
    if (command.type === 'ClaimKey' && command.firstCommandHash === knownHash) {
      const { position, op, timestamp } = draft;
      return { ok: true, position, op, timestamp, isReplay: false, result: { skipped: true } };
    }
    // Check the owner before the command's hash. Otherwise the error would tell another caller whether it has guessed
    // the fingerprint.
    if (owner !== undefined && !mayReplay(owner, known.owner)) {
      return { ok: false, error: foreignIdempotencyId(id, known.position), position: draft.position };
    }
    if (knownHash !== hash.hex() && knownHash !== plainHash.hex()) {
      return { ok: false, error: duplicateIdempotencyId(id, known.position), position: draft.position };
    }
    const error = returnAgain(draft, known);
    if (error !== undefined) return { ok: false, error, position: draft.position };
    const first = restoreOutcome(known.outcome);
    return first.ok ? { ...first, isReplay: true } : first;
  }
  // Require free budget for the outcome that will be remembered. A command that adds no data is exempt, so that a full
  // cluster can still delete.
  const full = addsData(command) ? draft.growthProblem(0, outcomeReserveBytes) : undefined;
  if (full !== undefined) return reject(draft, full);
  const result = runFirst(draft, command);
  const { storesRejectionsByKind } = draft.rules;
  const outcome = storesRejectionsByKind ? result : withVersion1Wording(result);
  // A retryable rejection is not remembered, because a retry may succeed. Neither is anything for a missing tenant, or
  // arbitrary tenant ids would fill the state.
  const final =
    outcome.ok || !(retriesRejected(command) || outcome.error.retryable || passingCodes.includes(outcome.error.code));
  if (final && (tenantId === 0 || draft.tenant(tenantId) !== undefined)) {
    const share = shareIn(draft, tenantId, loggedShare);
    remember(draft, tenantId, idKey, hash, storesRejectionsByKind ? storeOutcome(outcome) : outcome, owner, share);
    trimWindow(draft, tenantId, share);
  }
  return outcome;
}

function run(draft: Draft, { command, idempotencyId, owner, share }: CommittedCommand<Parsed>): Outcome {
  // Check for a move before replaying a remembered outcome, because only the cluster that serves the tenant knows all
  // of its idempotency keys.
  if (draft.moves.size > 0 && 'tenantId' in command && command.type !== 'MoveTenant') {
    const moved = draft.tenant(command.tenantId)?.move === null ? undefined : movedProblem(draft, command.tenantId);
    if (moved !== undefined) return reject(draft, moved);
  }
  const id = idempotencyId ?? (command as { readonly idempotencyId?: string }).idempotencyId;
  if (id === undefined || !takesIdempotencyId(command)) return runFirst(draft, command);
  return runOnce(draft, command, id, owner, share);
}

/** Applies one command to the draft, which keeps its effects. With `refusal`, the command only takes its position. */
export function applyOne(draft: Draft, entry: CommittedCommand<Parsed>, refusal?: KernelError): Outcome {
  assert(entry.position === draft.position + 1, 'positions count every command');
  assert(entry.op >= draft.op && entry.timestamp >= draft.timestamp, 'ops and timestamps never go back');
  draft.position = entry.position;
  draft.enterOp(entry.op);
  draft.timestamp = entry.timestamp;
  draft.session = entry.session;
  draft.enterVersion(entry.version ?? 1);
  draft.context.rowsMax = entry.rowsMax;
  if (draft.version > draft.accounting && draft.accounting === 1) upgradeAccounting(draft);
  if (refusal !== undefined) return reject(draft, refusal);
  const wasNearlyFull = isBudgetNearlyUsed(draft);
  const { command } = entry;
  if (draft.rules.hasFairShares && 'tenantId' in command) beginTenant(draft, command.tenantId);
  const outcome = run(draft, entry);
  assert(draft.position >= entry.position, 'a command may skip positions, but never goes back');
  if (draft.work.size > 0) continueWork(draft, command, outcome, entry.rowsMax !== undefined);
  if (draft.accounting > 1) reclaim(draft);
  // Checked last, because the remembered outcome and the background build also use the budget.
  if (!wasNearlyFull && isBudgetNearlyUsed(draft)) alertOfBudget(draft);
  return outcome;
}

/**
 * Applies commands in order without modifying `state`. Every command that a node executes passes through one. The result
 * equals applying them one by one, but records are copied less often.
 */
export class Batch {
  protected draft: Draft;
  protected previous: Outcome | undefined;

  /**
   * `previous` is the outcome of the command just before this batch. `onTextWork` receives each row's work in text
   * indexes, so that a node can tell when an op will take long.
   */
  constructor(state: KernelState, previous?: Outcome, onTextWork?: (work: number) => void) {
    this.draft = new Draft(state);
    this.draft.context.onTextWork = onTextWork;
    this.previous = previous;
  }

  /**
   * The position of the latest command. A command that brings a tenant from another cluster may advance it by more than
   * one.
   */
  get position(): number {
    return this.draft.position;
  }

  /** The effects of the commands so far, without their NotifyClient. */
  get effects(): Effect[] {
    return this.draft.effects;
  }

  /** About the bytes of the records that the commands so far have written or removed. It is equal on every replica. */
  get changedBytes(): number {
    return this.draft.counters.changedBytes;
  }

  /** The units of work of the commands so far, beyond a fixed cost for each. It is equal on every replica. */
  get work(): number {
    return this.draft.counters.work;
  }

  /** The tables after the commands so far. They are valid until the next one. */
  get tables(): KernelState['tables'] {
    return this.draft.tables;
  }

  /**
   * Applies a command, or rejects it with `denial` if that is given. A rejected command also consumes a position. A
   * validated command throws only `SegmentUnavailable`. The batch is then unusable, but its first state stays valid.
   */
  apply(entry: CommittedCommand, denial?: KernelError): Outcome {
    return this.applyParsed({ ...entry, command: parseCommand(entry.command) }, denial);
  }

  applyParsed(entry: CommittedCommand<Parsed>, denial?: KernelError): Outcome {
    const before = entry.isChained === true ? this.previous : undefined;
    const refusal = before?.ok === false && isCrowdedOut(before.error) ? before.error : denial;
    this.previous = applyOne(this.draft, entry, refusal);
    assert(!this.draft.hasSavepoint, 'a command ends every savepoint that it begins');
    return this.previous;
  }

  /**
   * Looks up the rows of several commands together, starting at index `from`, so that they apply faster. Returns the
   * index at which to call it again.
   */
  prefetch(commands: readonly Parsed[], from: number): number {
    return prefetchRows(this.draft, commands, from);
  }

  /** The batch must not be used afterwards. */
  finish(): KernelState {
    return this.draft.finish();
  }
}

/**
 * `applyBatch` for one command. Never throws for a validated command: a rejection is an outcome and also consumes a
 * position.
 */
export function applyCommitted(state: KernelState, entry: CommittedCommand): Applied {
  const { state: next, outcomes, effects: lists } = applyBatch(state, [entry]);
  const [outcome, effects] = [outcomes[0], lists[0]];
  assert(outcome !== undefined && effects !== undefined, 'a command has an outcome and a list of effects');
  assert(next.position > state.position, 'the position advances');
  return outcome.ok ? { ok: true, state: next, effects } : { ok: false, error: outcome.error, state: next, effects };
}

/**
 * Applies commands as one `Batch`, as a node does with those of a request. It lists the effects of each command, and
 * ends each list with the outcome as a NotifyClient. A node takes the outcome from the `Batch` instead.
 */
export function applyBatch(state: KernelState, entries: readonly CommittedCommand[], previous?: Outcome): AppliedBatch {
  const batch = new Batch(state, previous);
  const outcomes: Outcome[] = [];
  const effects: Effect[][] = [];
  let skipped = 0;
  for (const entry of entries) {
    const outcome = batch.apply(skipped === 0 ? entry : { ...entry, position: entry.position + skipped });
    skipped = batch.position - entry.position;
    outcomes.push(outcome);
    batch.effects.push({ type: 'NotifyClient', session: entry.session, outcome });
    effects.push(batch.effects.splice(0));
  }
  const next = batch.finish();
  assert(next.position === state.position + entries.length + skipped, 'every command takes a position');
  return { state: next, outcomes, effects };
}
