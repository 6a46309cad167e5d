import { readFileSync } from 'node:fs';
import { replicasMax } from '@kimberlite/base';
import type { ConfigProblem } from '../config/config-problem.ts';
import type { PortKey } from '../config/address.ts';
import { idleConnectionsMax } from './socket-limits.ts';

// If clients used up a node's file descriptors, it could not open a log file and would stop. They would then do the
// same to the next node. So the open file limit is divided up at the start, and no port can take more than its share.
//
// For example, of 1,024 descriptors 128 are kept for files and the runtime, each port gets 44 for handshakes or
// requests, and about 750 remain for clients.

/**
 * Descriptors for the runtime (about 25), the disk's open files (48), the first packs, dials to peers, and short-lived
 * files.
 */
const reservedMax = 128;
/** Below this limit the reserve shrinks, and a node with many log files may still run out. */
const descriptorsMin = 176;
/** The smallest useful share of a port: a dashboard, a scrape and a few probes at once. */
const smallShare = 16;

/** This process's open file limit. Outside Linux it is unknown, and assumed to be enough. */
function descriptorsMax(): number {
  try {
    const [, soft] = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? [];
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/**
 * How many pack files, which store the state's segments, stay open for synchronous reads: `reserved`, plus `share` of
 * the descriptors beyond `aboveDescriptors`, up to `max`. That threshold leaves enough for the default number of
 * clients.
 */
const openPacks = { reserved: 16, max: 512, share: 1 / 2, aboveDescriptors: 18_000 } as const;

export function packDescriptors(descriptors = descriptorsMax()): number {
  const further = Math.floor(Math.max(0, descriptors - openPacks.aboveDescriptors) * openPacks.share);
  return Math.min(openPacks.max, openPacks.reserved + further);
}

export interface DescriptorPlan {
  /** Descriptors for admitted clients. A client that this node forwards takes two. */
  readonly clients: number;
  /** The most sockets that each port may hold, including those in a handshake. */
  readonly sockets: Readonly<Record<PortKey, number>>;
}

export function planDescriptors(clientsMax: number, descriptors = descriptorsMax()): DescriptorPlan {
  const forPacks = packDescriptors(descriptors) - openPacks.reserved;
  const available = descriptors - forPacks - Math.min(reservedMax, Math.floor(descriptors * 0.75)) - replicasMax;
  const wanted = Math.max(available / 20, Math.min(smallShare, available / 8), 1);
  const share = Math.floor(Math.min(idleConnectionsMax, wanted));
  // Give clients what is left, but no more than `clientsMax` served and as many forwarded connections can need.
  const clients = Math.max(1, Math.min(4 * clientsMax + 2, available - 3 * share));
  return { clients, sockets: { client: clients + share, peer: replicasMax + share, admin: share } };
}

export function descriptorProblems(clientsMax: number, descriptors = descriptorsMax()): readonly ConfigProblem[] {
  const admitted = Math.min(clientsMax, planDescriptors(clientsMax, descriptors).clients);
  const isTooLow = descriptors < descriptorsMin;
  if (admitted === clientsMax && !isTooLow) return [];
  const risk = isTooLow ? `; below ${descriptorsMin}, the node may be unable to open its own files` : '';
  const message = `is ${clientsMax}, but the limit of ${descriptors} open files allows only ${admitted} clients${risk}`;
  const withoutPacks = clientsMax + reservedMax + replicasMax + 3 * idleConnectionsMax;
  const needed = withoutPacks + (withoutPacks > openPacks.aboveDescriptors ? openPacks.max - openPacks.reserved : 0);
  const fix = `Allow ${needed} open files (ulimit -n, LimitNOFILE in systemd)${isTooLow ? '' : ', or lower clientsMax'}.`;
  return [{ severity: 'warning', key: 'clientsMax', message, fix }];
}
