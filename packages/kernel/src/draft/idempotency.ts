import { assert } from '@kimberlite/base';
import { type ClientCommand, type Expecting, idempotencyAgeMaxUs, type LoggedCommand } from '@kimberlite/language';
import { type StoredOutcome, usesTenantWindow } from '@kimberlite/language/commands';
import { Digest, type PlainRecord, scratch, tenantKey, zeroDigest } from '@kimberlite/language/packed';
import {
  addOutcome,
  findOutcome,
  guaranteedBytes,
  type IdempotencyWindow,
  removeOutcome,
} from '../state/idempotency-window.ts';
import { type OutcomeOwner, shareLength } from '../state/outcome-owner.ts';
import { buildOutcome, type OutcomeView } from '../state/outcome-record.ts';
import type { Draft } from './draft.ts';

// Each tenant has its own window, so that it cannot evict another's outcomes. Eviction is by first use, which is
// position order. It cannot be LRU, because a retry must not change the state.

/** The tenant whose window remembers the command. It is 0 for the cluster's window, and if no window does. */
export const windowTenant = (command: LoggedCommand): number => (usesTenantWindow(command) ? command.tenantId : 0);

export const hasFingerprint = (command: ClientCommand): boolean =>
  command.type === 'Transaction' && command.fingerprint !== undefined;

/**
 * The command without its expected types, which must not affect whether a retry counts as the same command. The retry
 * may come from a client with another definition, or from one that sends no types.
 */
const withoutTypes = (command: object): object =>
  (command as Expecting).types === undefined ? command : { ...command, types: undefined };

/** Identifies a command by its canonical form, without the idempotency key itself. */
export function commandHash(command: ClientCommand): Digest {
  assert(command.type !== 'Query', 'a query takes no idempotency id');
  const hash = new Digest();
  // A command is plain data, although its interfaces do not declare it.
  const fingerprint = command.type === 'Transaction' ? command.fingerprint : undefined;
  const identity = fingerprint === undefined ? withoutTypes(command) : { fingerprint };
  scratch.reset().record(identity as unknown as PlainRecord, 0, 'idempotencyId');
  scratch.hash(hash, zeroDigest);
  return hash;
}

const version3Mark = new Digest(1);

/**
 * The form in which a command's hash is remembered from protocol version 3. A ClaimKey looks for the unmarked hash of
 * its list's first command, which shows that an earlier release ran that list under the same idempotency key. The mark
 * keeps a single command from being mistaken for such a list.
 */
export function markedHash(hash: Digest): Digest {
  const marked = hash.copy();
  marked.add(version3Mark);
  return marked;
}

/** The outcome remembered for an id, unless it is too old. */
export function recall(draft: Draft, tenantId: number, idKey: string): OutcomeView | undefined {
  const window = draft.idempotency.get(tenantKey(tenantId));
  const found = window && findOutcome(window, idKey);
  if (found === undefined) return undefined;
  assert(found.timestamp <= draft.timestamp, 'a stored outcome is not newer than the current op');
  return draft.timestamp - found.timestamp > idempotencyAgeMaxUs ? undefined : found;
}

type Totals = Pick<Draft, 'digest' | 'usedBytes' | 'spareOutcomeBytes'>;

/** Adds a window to a state's hash and counts, or removes it from them. */
export function countWindow(totals: Totals, window: IdempotencyWindow, sign: 1 | -1): void {
  if (sign > 0) totals.digest.add(window.digest);
  else totals.digest.subtract(window.digest);
  const bytes = guaranteedBytes(window);
  totals.usedBytes += sign * bytes;
  totals.spareOutcomeBytes += sign * (window.usedBytes - bytes);
}

/** Changes a tenant's window, and keeps the state's hash and counts in step. */
export function changeWindow(draft: Draft, tenantId: number, change: (window: IdempotencyWindow) => void): void {
  const window = draft.ownWindow(tenantId);
  countWindow(draft, window, -1);
  change(window);
  countWindow(draft, window, 1);
}

const unnamedShare = '0'.repeat(shareLength);

/**
 * The caller's share of the idempotency window that a new outcome counts towards. If the log names no caller, as in a
 * cluster without tokens, the outcome gets no share while the window has no shares, and `unnamedShare` after that.
 * Outcomes without a share are therefore always a window's oldest.
 */
export function shareIn(draft: Draft, tenantId: number, logged: string | undefined): string | undefined {
  if (tenantId === 0 || !draft.rules.hasKeyShares) return undefined;
  return logged ?? (draft.ownWindow(tenantId).shares.keys > 0 ? unnamedShare : undefined);
}

/** Remembers the outcome of the current command. `trimWindow` must follow. */
export function remember(
  draft: Draft,
  tenantId: number,
  idKey: string,
  hash: Digest,
  outcome: StoredOutcome,
  owner?: OutcomeOwner,
  share?: string,
): void {
  const { position, timestamp, edit } = draft;
  changeWindow(draft, tenantId, (window) => {
    const expired = findOutcome(window, idKey);
    if (expired !== undefined) removeOutcome(window, expired, edit);
    const parts = { idKey, position, timestamp, commandHash: hash, outcome, owner, share };
    const built = buildOutcome(tenantId, parts, draft.accounting === 1);
    draft.counters.changedBytes += built.bytes;
    addOutcome(window, built, idKey, edit);
  });
}
