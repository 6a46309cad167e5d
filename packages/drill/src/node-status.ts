import { get as httpGet, type IncomingMessage } from 'node:http';
import { get as httpsGet } from 'node:https';
import { json } from 'node:stream/consumers';
import type { StatusRow } from '@kimberlite/wire';
import { type ClusterAccess, socketTls } from './cluster-access.ts';

/** A node's status, as served by its admin port. */
export type NodeStatus = StatusRow & { readonly adminUrl: string };

/** Undefined while the node does not answer. */
export async function askStatus(adminUrl: string, { token, tls }: ClusterAccess = {}): Promise<NodeStatus | undefined> {
  try {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token()}` };
    const options = { ...socketTls({ tls }), headers, signal: AbortSignal.timeout(1000) };
    const get = /^https:/i.test(adminUrl) ? httpsGet : httpGet;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(`${adminUrl}/status`, options, resolve).on('error', reject);
    });
    const body = await json(response);
    return response.statusCode === 200 ? (body as NodeStatus) : undefined;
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
