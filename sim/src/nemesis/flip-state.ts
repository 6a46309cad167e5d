import { bytesEqual, unreachable } from '@kimberlite/base';
import { applyBatch, changesOf, type KernelState, type RowView } from '@kimberlite/kernel';
import { type Replica, replicaStatus } from '@kimberlite/vsr';
import type { Flip } from './memory-flips.ts';
import { simTenant } from '../workloads/workload.ts';
import type { ActionOf } from './action.ts';
import type { ActionEffect, FaultWorld } from './world.ts';

/** The parts of a replica's memory that can be corrupted. */
export const flipParts = [
  'tenant',
  'schema',
  'row',
  'row-version',
  'row-hash',
  'remembered-outcome',
  'bytes-in-use',
  'session',
  // Not memory corruption: the replica diverges as if by a bug, and its hashes stay consistent.
  'other-row',
] as const;
export type FlipPart = (typeof flipParts)[number];

type State = Replica<KernelState>;

/** Changes values in place, ignoring `readonly` as real corruption does. */
const change = (target: object, values: Readonly<Record<string, unknown>>): void => void Object.assign(target, values);

interface Ordered<V> {
  readonly size: number;
  ascend(): { key: string | undefined; value: V; next(): void };
}

/** The entry at index `n` modulo the size, or null if the map is empty. */
function cursorAt<V>(map: Ordered<V>, n: number): ReturnType<Ordered<V>['ascend']> | null {
  if (map.size === 0) return null;
  const at = map.ascend();
  for (let i = n % map.size; i > 0; i--) at.next();
  return at;
}

const nth = <V>(map: Ordered<V>, n: number): V | null => cursorAt(map, n)?.value ?? null;

const flipOneBit = (text: string): string => String.fromCharCode(text.charCodeAt(0) ^ 1) + text.slice(1);

function flipByte(bytes: Uint8Array, at: number): void {
  bytes[at] = (bytes[at] as number) ^ 1;
}

/** Offsets in a stored outcome, and in a stored row's version and a text cell. */
const commandHashOffset = 9;
const versionLowByte = 7;
const textOffset = 5;
const hashBytes = 16;

type Gone = NonNullable<Flip['isGone']>;

/**
 * Corrupts one value and returns a test for whether the corruption is gone, or `in-another-state` if only loading
 * another state removes it. Returns null if the state has no such value.
 */
function flip(replica: State, part: FlipPart, pick: number): Gone | 'in-another-state' | null {
  const { state } = replica;
  switch (part) {
    case 'tenant': {
      const tenant = nth(state.tenants, pick);
      if (tenant === null) return null;
      change(tenant, { name: flipOneBit(tenant.name) });
      return 'in-another-state';
    }
    case 'schema': {
      const table = nth(state.tables, pick);
      const column = table?.columns[1];
      // Skip internal tables. Their columns are a constant, which all replicas and later runs in this process share.
      if (column === undefined || table?.name.startsWith('$')) return null;
      change(column, { nullable: !column.nullable });
      return 'in-another-state';
    }
    case 'row':
    case 'row-version':
    case 'row-hash':
      return flipRow(state, part, pick);
    case 'remembered-outcome':
      return flipOutcome(state, pick);
    case 'bytes-in-use':
      change(state, { usedBytes: state.usedBytes ^ 64 });
      return 'in-another-state';
    case 'session':
      return flipSession(replica, pick);
    case 'other-row': {
      const { position, op, timestamp } = state;
      const row = { id: 1 + (pick % 4), value: `never ${pick}` };
      const command = { type: 'Upsert', tenantId: simTenant, table: 'rows', row } as const;
      const entry = { position: position + 1, op, timestamp, session: 0, command };
      const other = applyBatch(state, [entry]).state;
      change(replica, { state: { ...other, position, op, timestamp } });
      // Once the row is overwritten, no trace of the divergence remains.
      return () => true;
    }
    default:
      return unreachable(part);
  }
}

/**
 * Corrupts an outcome that is stored for an idempotency key. The corruption ends if its page is evicted from the cache
 * and read again.
 */
function flipOutcome(state: KernelState, pick: number): Gone | null {
  const window = cursorAt(state.idempotency, pick);
  const outcome = window === null ? null : nth(window.value.outcomes, pick);
  if (window === null || outcome === null) return null;
  const [{ key = '' }, { positionKey }] = [window, outcome];
  const byteIn = ({ memory, from }: typeof outcome): number | undefined => memory.bytes[from + commandHashOffset];
  const intact = byteIn(outcome);
  flipByte(outcome.memory.bytes, outcome.from + commandHashOffset);
  return ({ state: now }) => {
    const found = now.idempotency.get(key)?.outcomes.get(positionKey);
    return found === undefined || byteIn(found) === intact;
  };
}

function flipRow(state: KernelState, part: 'row' | 'row-version' | 'row-hash', pick: number): Gone | null {
  const table = nth(state.tables, pick);
  const entry = table === null ? null : cursorAt(table.rows, pick);
  if (table === null || entry === null) return null;
  const { key = '', value: row } = entry;
  const value = row.cell(1);
  if (part === 'row-hash') flipByte(row.memory.bytes, row.to);
  else if (part === 'row-version') flipByte(row.memory.bytes, row.from + versionLowByte);
  else if (typeof value === 'string' && value !== '') flipByte(row.memory.bytes, row.locate(1) + textOffset);
  else return null;
  const bytesOf = ({ memory, from, to }: RowView): Uint8Array =>
    memory.bytes.subarray(from, part === 'row-hash' ? to + hashBytes : to);
  const damaged = bytesOf(row).slice();
  const isDamaged = (other: RowView | null): boolean => other !== null && bytesEqual(bytesOf(other), damaged);
  let searched: { readonly changes: KernelState['changes']; readonly isFound: boolean } | undefined;
  return ({ state: now }) => {
    if (isDamaged(now.tables.get(table.key)?.rows.get(key) ?? null)) return false;
    if (part === 'row-hash') return true;
    if (searched?.changes !== now.changes) searched = { changes: now.changes, isFound: isInChanges(now, isDamaged) };
    return !searched.isFound;
  };
}

/**
 * Whether the change log holds the corrupted row. An overwritten row is copied there, without its hash, and stays until
 * that log is trimmed.
 */
function isInChanges({ changes }: KernelState, isDamaged: (row: RowView | null) => boolean): boolean {
  for (const at = changes.ascend(); at.key !== undefined; at.next()) {
    for (const { before } of changesOf(at.value)) if (isDamaged(before)) return true;
  }
  return false;
}

interface FlippedOutcome {
  readonly client: string;
  readonly number: number;
  readonly body: Uint8Array;
}

/** Flips one bit of an outcome that a client may still request. */
function flipSession({ clientTable: { sessions } }: State, pick: number): Gone | null {
  const kept = [...sessions].flatMap(([client, { outcomes }]) => [...outcomes].map(([number]) => ({ client, number })));
  const chosen = kept[pick % Math.max(1, kept.length)];
  if (chosen === undefined) return null;
  const { client, number } = chosen;
  const outcomes = sessions.get(client)?.outcomes;
  const outcome = outcomes?.get(number);
  if (outcomes === undefined || outcome === undefined) return null;
  const body = outcome.body.map((byte, i) => (i === outcome.body.length - 1 ? byte ^ 1 : byte));
  outcomes.set(number, { ...outcome, body });
  return (now) => sessionIsGone(now, { client, number, body });
}

/** Whether the corrupted outcome is gone. Compares contents, because it may have been reloaded from a checkpoint. */
function sessionIsGone(replica: State, flipped: FlippedOutcome): boolean {
  const entry = [...replica.clientTable.sessions].find(([client]) => client === flipped.client)?.[1];
  const body = entry?.outcomes.get(flipped.number)?.body;
  return body === undefined || body.length !== flipped.body.length || body.some((byte, i) => byte !== flipped.body[i]);
}

/** Whether the replica's own memory check finds the corruption. Otherwise only a comparison with its peers does. */
const isSelfDetected = (part: FlipPart): boolean => part !== 'other-row';
/** Parts that a later command may overwrite, or the cache evict. */
const overwritable: ReadonlySet<FlipPart> = new Set([
  'row',
  'row-version',
  'row-hash',
  'remembered-outcome',
  'session',
  'other-row',
]);
/**
 * The kinds of corruption that only a comparison with peers may reveal. They are not injected into a replica that will
 * stay down or cut off after the faults, because it compares nothing.
 */
const comparedOnly: ReadonlySet<FlipPart> = new Set(['other-row', 'row-hash']);

/**
 * The shortest fault phase that executes enough ops for replicas to compare their state hashes, which they do at every
 * 64th op and when idle.
 */
const comparisonSeconds = 10;

export const flipPartsWithin = (seconds: number): readonly FlipPart[] =>
  seconds >= comparisonSeconds ? flipParts : flipParts.filter((part) => !comparedOnly.has(part));

export function flipState(
  { cluster, budget, isLeftBroken }: FaultWorld,
  { replica, part, pick }: ActionOf<'flip-state'>,
): ActionEffect {
  const state = cluster.state(replica);
  // Corrupt at most one replica, and only in a cluster of three or more. A majority must stay correct, and the checkers
  // handle one corrupted replica at a time.
  if (state === undefined || cluster.nodes < 3 || cluster.flips.size > 0 || !budget.isWeak(replica)) return 'nothing';
  const isHealthy = state.status === 'normal' && state.execution.stateLoaded && state.stateSync.syncing === null;
  if (!isHealthy || state.state.position === 0 || state.divergence.quarantine !== null) return 'nothing';
  // Skip a replica with a partly applied op. That op continues from a later state than the one to be corrupted.
  if (state.execution.partial !== null) return 'nothing';
  if (comparedOnly.has(part) && isLeftBroken(replica)) return 'nothing';
  // Do not make the primary diverge. The simulator would withhold its answers, so too few ops would commit for the
  // replicas to compare their state hashes.
  if (part === 'other-row' && replicaStatus(state).role === 'primary') return 'nothing';
  const found = flip(state, part, pick);
  if (found === null) return 'nothing';
  const isGone = found === 'in-another-state' ? null : found;
  const flipped: Flip = {
    part,
    isSelfDetected: isSelfDetected(part),
    mayBeOverwritten: overwritable.has(part),
    isGone,
  };
  cluster.flips.begin(replica, flipped, cluster.scheduler.nowUs);
  return 'struck';
}
