import { askAdminPort } from '@kimberlite/tooling';
import type { StatusRow } from '@kimberlite/wire';
import type { ClusterAccess } from './cluster-access.ts';

/** A node's status, as served by its admin port. */
export type NodeStatus = StatusRow & { readonly adminUrl: string };

/** Undefined while the node does not answer. */
export const askStatus = (adminUrl: string, access: ClusterAccess = {}): Promise<NodeStatus | undefined> =>
  ask(`${adminUrl}/status`, access, (body) => JSON.parse(body) as NodeStatus);

/** The value of a metric with one series. It is 0 if the node does not answer or lacks the metric. */
export async function askMetric(adminUrl: string, access: ClusterAccess, name: string): Promise<number> {
  const sample = new RegExp(`^${name}\\b.* (\\S+)$`, 'm');
  return Number((await ask(`${adminUrl}/metrics`, access, (body) => sample.exec(body)?.[1])) ?? 0);
}

async function ask<T>(url: string, { token, tls }: ClusterAccess, parse: (body: string) => T): Promise<T | undefined> {
  try {
    const request = { token: token?.(), ca: tls?.ca?.(), signal: AbortSignal.timeout(1000), keepsConnection: true };
    const { status, text } = await askAdminPort(url, request);
    return status === 200 ? parse(text) : undefined;
  } catch {
    return undefined;
  }
}

/** Index of the node that is normal and primary in the highest view. Undefined while there is none. */
export function primaryAmong(rows: readonly (NodeStatus | undefined)[]): number | undefined {
  let best: number | undefined;
  rows.forEach((row, place) => {
    if (row?.role !== 'primary' || row.status !== 'normal') return;
    if (best === undefined || row.view > (rows[best]?.view ?? -1)) best = place;
  });
  return best;
}
