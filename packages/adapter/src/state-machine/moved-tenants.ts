import { isNatural } from '@kimberlite/base';
import { findMove, isRecord, type KernelState, movedProblem } from '@kimberlite/kernel';
import { decodeQuery, readQueryCall } from '@kimberlite/wire/internal';

// What the replica must know about tenants that move.

export const fencedUntilUs = (state: KernelState, tenantId: number): number =>
  findMove(state, tenantId)?.fencedUntil ?? 0;

function tenantOfQuery(body: Uint8Array): unknown {
  const call = readQueryCall(body);
  if (call !== null) return call.tenantId;
  const query = decodeQuery(body);
  return query.ok && isRecord(query.value) ? query.value['tenantId'] : undefined;
}

/**
 * Whether another cluster serves the query's tenant. An arriving tenant does not count: its reader may have a position
 * from a replica that has already activated it, and should wait.
 */
export function isServedElsewhere(state: KernelState, body: Uint8Array): boolean {
  const tenantId = state.moves.size === 0 ? undefined : tenantOfQuery(body);
  if (!isNatural(tenantId)) return false;
  return findMove(state, tenantId)?.phase !== 'arriving' && movedProblem(state, tenantId) !== undefined;
}
