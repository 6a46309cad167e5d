import type { StatusRow } from '@kimberlite/wire';

/** A node's status, as served by its admin port. */
export type NodeStatus = StatusRow & { readonly adminUrl: string };

/** Undefined while the node does not answer. */
export async function askStatus(adminUrl: string): Promise<NodeStatus | undefined> {
  try {
    const response = await fetch(`${adminUrl}/status`, { signal: AbortSignal.timeout(1000) });
    return (await response.json()) as NodeStatus;
  } catch {
    return undefined;
  }
}

/** Place of the node that is normal and primary in the highest view. Undefined while there is none. */
export function primaryAmong(rows: readonly (NodeStatus | undefined)[]): number | undefined {
  let best: number | undefined;
  rows.forEach((row, place) => {
    if (row?.role !== 'primary' || row.status !== 'normal') return;
    if (best === undefined || row.view > (rows[best]?.view ?? -1)) best = place;
  });
  return best;
}
