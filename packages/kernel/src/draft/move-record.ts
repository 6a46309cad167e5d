import { isHex128, isNatural } from '@kimberlite/base';
import type { MovePhase } from '@kimberlite/language';
import { Digest, type Plain, tenantKey } from '@kimberlite/language/packed';
import { isEndpoints } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';
import { digestEntity, part } from '../rows/entry-hash.ts';
import type { KernelState, MoveRecord } from '../state/state.ts';
import type { Draft } from './draft.ts';
import { moveTurn, type Timers, turnKey } from './expiry.ts';

/**
 * Whether a move in this phase has steps left. If so, the tenant exists in this cluster, and `TenantState.move` holds
 * the move's record.
 */
const isUnfinished: Readonly<Record<MovePhase, boolean>> = {
  leaving: true,
  released: true,
  moved: false,
  arriving: true,
  arrived: false,
  discarded: false,
};

/** The value of `TenantState.move` for a tenant with this record. */
export const linkedMove = (record: MoveRecord | undefined): MoveRecord | null =>
  record !== undefined && isUnfinished[record.phase] ? record : null;

export const findMove = ({ moves }: Pick<KernelState, 'moves'>, tenantId: number): MoveRecord | undefined =>
  moves.size === 0 ? undefined : moves.get(tenantKey(tenantId));

const hash = new Digest();

function hashOf(record: MoveRecord): Digest {
  digestEntity(hash, part.move, tenantKey(record.tenantId), record);
  return hash;
}

function replaceMove(draft: Draft, tenantId: number, record: MoveRecord | undefined): undefined {
  const key = tenantKey(tenantId);
  const before = draft.moves.get(key);
  if (before !== undefined) draft.digest.subtract(hashOf(before));
  if (record !== undefined) draft.digest.add(hashOf(record));
  draft.moves = record === undefined ? draft.moves.delete(key, draft.edit) : draft.moves.set(key, record, draft.edit);
  if (draft.tenant(tenantId) === undefined) return;
  const turn = turnKey(draft, tenantId);
  draft.ownTenant(tenantId).move = linkedMove(record);
  if (moveTurn(draft, tenantId, turn)) draft.context.timerMoved = true;
}

export const putMove = (draft: Draft, record: MoveRecord): undefined => replaceMove(draft, record.tenantId, record);
export const removeMove = (draft: Draft, tenantId: number): undefined => replaceMove(draft, tenantId, undefined);

type Test = (value: unknown) => boolean;

const orNull =
  (test: Test): Test =>
  (value) =>
    value === null || test(value);

const fits = (value: unknown, tests: Readonly<Record<string, Test>>): boolean =>
  isRecord(value) &&
  Object.keys(value).length === Object.keys(tests).length &&
  Object.entries(tests).every(([name, test]) => test(value[name]));

const memberTests: Readonly<Record<keyof MoveRecord, Test>> = {
  tenantId: (value) => isNatural(value) && value > 0,
  move: isHex128,
  phase: (value) => typeof value === 'string' && Object.hasOwn(isUnfinished, value),
  cluster: orNull(isHex128),
  endpoints: isEndpoints,
  copy: orNull(isNatural),
  cursor: orNull((value) => typeof value === 'string'),
  digest: orNull((value) => typeof value === 'string'),
  position: orNull(isNatural),
  timestamp: orNull(isNatural),
  fencedUntil: orNull(isNatural),
  since: isNatural,
  idleSince: orNull(isNatural),
  arrival: orNull((value) => fits(value, memberTests)),
};

/** Adds a record of an encoded state, after all tenants. Returns false if it is malformed. */
export function readMove(into: Timers & Pick<Draft, 'moves' | 'digest'>, key: string, plain: Plain): boolean {
  if (!fits(plain, memberTests)) return false;
  const record = plain as MoveRecord;
  const { tenantId, phase } = record;
  if (key !== tenantKey(tenantId) || (record.cluster === null && phase !== 'discarded')) return false;
  into.moves = into.moves.set(key, record, into.edit);
  into.digest.add(hashOf(record));
  const tenant = into.tenants.get(key);
  if (tenant === undefined) return !isUnfinished[phase];
  const turn = turnKey(into, tenantId);
  tenant.move = linkedMove(record);
  moveTurn(into, tenantId, turn);
  return phase !== 'moved';
}
