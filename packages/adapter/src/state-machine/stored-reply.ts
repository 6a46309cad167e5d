import { assert, isNatural, replyBytesMax } from '@kimberlite/base';
import {
  eraseOutcome,
  isStoredRejection,
  type KernelState,
  type Outcome,
  restoreOutcome,
  storeOutcome,
  withoutKey,
} from '@kimberlite/kernel';
import {
  asHalted,
  cutOutcome,
  encodeOutcomes,
  isHaltedReply,
  packedOutcome,
  packStable,
  rewriteReply,
  unpack,
  unpackedOutcome,
} from '@kimberlite/wire/internal';

// What the session table keeps of a reply from protocol version 2. A reply without rejections or returned rows is
// stored as it is sent. Any other is stored as a marker byte and the same list, with each error replaced by its kind
// and arguments, and with the tenant's id after each result that has returned rows. If the request was halted,
// `haltMarker` precedes either form.

/** MessagePack never uses this byte, so no reply on the wire starts with it. */
const marker = 0xc1;

/** The tenant of each write that returned rows, by its index. Deleting any other tenant must not erase those rows. */
export type Owners = ReadonlyMap<number, number>;

const noOwners: Owners = new Map();
/** The number of fields in a packed success. If the outcome has returned rows, its tenant's id follows them. */
const successFields = 5;

function store(outcomes: readonly Outcome[], owners: Owners): Uint8Array {
  const items = outcomes.map((outcome, i) => {
    const packed = packedOutcome(storeOutcome(outcome));
    return owners.size > 0 && owners.has(i) ? [...packed, owners.get(i)] : packed;
  });
  if (owners.size === 0 && outcomes.every(({ ok }) => ok)) return packStable(items);
  const bytes = packStable(items, 1);
  bytes[0] = marker;
  return bytes;
}

const reduced = (outcome: Outcome): Outcome =>
  outcome.ok ? cutOutcome(outcome) : { ok: false, position: outcome.position, error: withoutKey(outcome.error) };

/**
 * Encodes a reply for sending and for storing, each within `replyBytesMax`. `isTooLarge` means that the results are
 * already known not to fit.
 */
export function encodeReply(
  outcomes: readonly Outcome[],
  isTooLarge: boolean,
  owners = noOwners,
  isHalted = false,
): { readonly reply: Uint8Array; readonly storedReply: Uint8Array } {
  const kept = isTooLarge ? outcomes.map(reduced) : outcomes;
  const storedReply = store(kept, owners);
  if (storedReply.length + (isHalted ? 1 : 0) > replyBytesMax) {
    assert(!isTooLarge, 'the outcomes of a request fit into a reply once results are left out');
    return encodeReply(outcomes, true, owners, isHalted);
  }
  const reply = storedReply[0] === marker ? encodeOutcomes(kept) : storedReply;
  return isHalted ? { reply: asHalted(reply), storedReply: asHalted(storedReply) } : { reply, storedReply };
}

function readOutcome(item: unknown): Outcome | null {
  const [position, error]: readonly unknown[] = Array.isArray(item) ? item : [];
  if (isNatural(position) && isStoredRejection(error)) return restoreOutcome({ ok: false, position, error });
  return unpackedOutcome(Array.isArray(item) ? item.slice(0, successFields) : item);
}

/**
 * Reads a stored reply of any protocol version. Returns null if it is damaged, or in the compact form of
 * compact/outcome-run.ts, which holds no tenant's data.
 */
function readReply(stored: Uint8Array): { readonly outcomes: readonly Outcome[]; readonly owners: Owners } | null {
  const items = unpack(stored[0] === marker ? stored.subarray(1) : stored);
  if (!items.ok || !Array.isArray(items.value)) return null;
  const outcomes = items.value.map(readOutcome);
  if (!outcomes.every((outcome) => outcome !== null)) return null;
  const owners = new Map<number, number>();
  for (const [i, { [successFields]: owner }] of items.value.entries()) if (isNatural(owner)) owners.set(i, owner);
  return { outcomes, owners };
}

/** The stored reply without the data of deleted tenants. */
export function eraseReply(state: KernelState, stored: Uint8Array): Uint8Array {
  const isHalted = isHaltedReply(stored);
  const { outcomes: before = [], owners = noOwners } = readReply(isHalted ? stored.subarray(1) : stored) ?? {};
  const after = before.map((outcome, i) => eraseOutcome(state, outcome, owners.get(i)));
  return after.every((outcome, i) => outcome === before[i])
    ? stored
    : encodeReply(after, false, owners, isHalted).storedReply;
}

/**
 * Turns a stored reply into the form that is sent. Damaged bytes pass unchanged: the client refuses them, and the audit
 * finds them.
 */
function rebuildReply(stored: Uint8Array): Uint8Array {
  const reply = readReply(stored);
  return reply === null ? stored : encodeOutcomes(reply.outcomes);
}

/** One frame can repeat a request thousands of times, so each reply is rebuilt only once. */
const rebuilt = new WeakMap<Uint8Array, Uint8Array>();

/** The reply to a repeated request. */
export function restoreReply(stored: Uint8Array): Uint8Array {
  if (stored[isHaltedReply(stored) ? 1 : 0] !== marker) return stored;
  const reply = rebuilt.get(stored) ?? rewriteReply(stored, rebuildReply);
  rebuilt.set(stored, reply);
  return reply;
}
