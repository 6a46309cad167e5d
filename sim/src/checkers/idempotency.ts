import { idempotencyAgeMaxUs, idempotencyWindowMin, isCrowdedOut, type Outcome, validate } from '@kimberlite/kernel';
import { retriedKeyPrefix } from '../workloads/accounts.ts';
import { keyTenant } from '../workloads/keyed-batches.ts';
import type { Checker, Fail } from './checker.ts';
import type { LedgerView, LedgerEntry } from './ledger.ts';

interface Remembered {
  readonly command: string;
  readonly outcome: Outcome;
  readonly timestamp: number;
}

type Fields = Readonly<Record<string, unknown>>;
const isFields = (value: unknown): value is Fields => typeof value === 'object' && value !== null;

/** A canonical text for a value, independent of field order. Omits the top-level field `leaveOut`. */
export function textOf(value: unknown, leaveOut?: string): string {
  if (Array.isArray(value)) return `[${value.map((item) => textOf(item)).join()}]`;
  if (!isFields(value) || value instanceof Uint8Array) return `${typeof value} ${String(value)}`;
  const names = Object.keys(value).filter((name) => name !== leaveOut);
  return `{${names.sort().map((name) => `${name}:${textOf(value[name])}`)}}`;
}

const clusterWide: ReadonlySet<unknown> = new Set([
  'CreateTenant',
  'DeleteTenant',
  'Checkpoint',
  'Compact',
  'SetBudget',
]);
const windowOf = ({ type, tenantId }: Fields): string => (clusterWide.has(type) ? '0' : String(tenantId));

function sameOutcome(a: Outcome, b: Outcome): boolean {
  if (a.position !== b.position || a.ok !== b.ok) return false;
  if (!a.ok || !b.ok) return !a.ok && !b.ok && a.error.code === b.error.code;
  return a.op === b.op && a.timestamp === b.timestamp && textOf(a.result) === textOf(b.result);
}

/** Whether the outcome reports its own position, op and timestamp, as any outcome but a replay must. */
function isOwn(outcome: Outcome, entry: LedgerEntry, position: number): boolean {
  if (!outcome.ok) return outcome.position === position;
  const { op, timestamp } = entry.request;
  return !outcome.isReplay && outcome.position === position && outcome.op === op && outcome.timestamp === timestamp;
}

/**
 * Whether this command and the one before it were both rejected because earlier commands had used up a limit of the
 * request or op. Such a rejection carries over to a chained command before its idempotency key is looked up, and the
 * client resends the command.
 */
const isHeldBack = ({ outcomes }: LedgerEntry, index: number): boolean =>
  [outcomes[index - 1], outcomes[index]].every((outcome) => outcome?.ok === false && isCrowdedOut(outcome.error));

/**
 * Each idempotency key takes effect once per tenant, across clients and restarts. Repeating a command returns the first
 * outcome with `isReplay` set, and a different command with the same key gets DuplicateIdempotencyId. No other command
 * gets either result. An outcome that is not a replay reports its own position, op and timestamp. A key with
 * `retryRejected` remembers only a success.
 */
export function idempotency(ledger: LedgerView, fail: Fail): Checker {
  const windows = new Map<string, Map<string, Remembered>>();

  const remember = (window: string, id: string, remembered: Remembered): void => {
    let known = windows.get(window);
    if (known === undefined) {
      known = new Map();
      windows.set(window, known);
    }
    for (const [old] of known) {
      if (known.size < idempotencyWindowMin) break;
      known.delete(old);
    }
    known.set(id, remembered);
  };

  const onSecond = (what: () => string, first: Remembered, command: string, outcome: Outcome): void => {
    const isDuplicate = !outcome.ok && outcome.error.code === 'DuplicateIdempotencyId';
    if (first.command !== command) {
      if (!isDuplicate) fail('idempotency', `${what()} is reused for a different command, but is not rejected`);
      return;
    }
    const isReplay = sameOutcome(first.outcome, outcome) && (!outcome.ok || outcome.isReplay);
    if (!isReplay) fail('idempotency', `${what()} is executed again after position ${first.outcome.position}`);
  };

  const onCommand = (entry: LedgerEntry, command: unknown, outcome: Outcome, position: number): void => {
    const { op, timestamp } = entry.request;
    const id = isFields(command) ? command['idempotencyId'] : undefined;
    const own = isOwn(outcome, entry, position);
    if (!isFields(command) || typeof id !== 'string') {
      if (!own)
        fail('idempotency', `the outcome at position ${position}, op ${op}, reports a different place in the log`);
      return;
    }
    // The checker `key-window` follows the keys of this tenant, whose window is small enough to forget them.
    if (command['tenantId'] === keyTenant) return;
    const what = (): string => `idempotency key ${id} at position ${position}, op ${op},`;
    const window = windowOf(command);
    // Normalize the command, because encodings differ in what they leave out, such as an empty list of preconditions.
    const valid = validate(command);
    // Compare function calls by fingerprint. A call is logged as the writes of its run, which a second run may change.
    const text = textOf(command['fingerprint'] ?? (valid.ok ? valid.value : command), 'idempotencyId');
    const first = windows.get(window)?.get(id);
    if (first !== undefined && timestamp - first.timestamp <= idempotencyAgeMaxUs) {
      if (own && isHeldBack(entry, position - entry.position)) return;
      return onSecond(what, first, text, outcome);
    }
    if (!own) fail('idempotency', `${what()} is new, but gets the outcome of another command`);
    if (!outcome.ok && outcome.error.code === 'DuplicateIdempotencyId')
      fail('idempotency', `${what()} is new, but is rejected as reused`);
    if (!outcome.ok && id.startsWith(retriedKeyPrefix)) return;
    const isKept = outcome.ok || (!outcome.error.retryable && outcome.error.code !== 'TenantNotFound');
    if (isKept) remember(window, id, { command: text, outcome, timestamp });
  };

  ledger.onEntry((entry) => {
    entry.outcomes.forEach((outcome, index) =>
      onCommand(entry, entry.commands[index], outcome, entry.position + index),
    );
  });
  return { name: 'idempotency' };
}
