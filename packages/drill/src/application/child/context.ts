import { inspect } from 'node:util';
import { redactTokens } from '@kimberlite/base';
import { connect, type Database, KimberliteError } from '@kimberlite/client';
import type { Ask, DrillSide, WorkloadEvent } from '../channel.ts';

/** The drill, as the workload's process sees it. */
export interface Drill {
  readonly ask: Ask<DrillSide>;
  readonly record: (event: WorkloadEvent) => void;
  /** The drill's `performance.now()`. */
  readonly now: () => number;
  readonly hangMs: number;
}

const shownLengthMax = 300;
const secretName = /password|secret|token|cookie/i;

export function shorten(text: string): string {
  const safe = redactTokens(text.slice(0, 10 * shownLengthMax));
  return safe.length > shownLengthMax ? `${safe.slice(0, shownLengthMax)}…` : safe;
}

/** The beginning of a value's JSON, for a report that may be shared. */
export function show(value: unknown): string {
  const replace = (key: string, each: unknown): unknown => {
    if (typeof each === 'string' && secretName.test(key)) return '[hidden]';
    if (each instanceof Map || each instanceof Set) return [...each];
    if (each instanceof Uint8Array) return `[${each.length} bytes]`;
    return typeof each === 'bigint' ? String(each) : each;
  };
  try {
    return shorten(JSON.stringify(value, replace) ?? '');
  } catch {
    return describe(value);
  }
}

/** Formats an invalid value from the workload module for an error message. */
export const describe = (value: unknown): string => shorten(inspect(value, { depth: 1, breakLength: Infinity }));

/** A connection to the drill's tenant. */
export interface Reader {
  readonly client: Database;
  readonly tenantId: number;
}

/** Whether a read failed because of the cluster, and not because of the query. */
export const isPassing = (error: unknown): boolean =>
  error instanceof KimberliteError &&
  (error.retryable || ['Timeout', 'SessionEvicted', 'ConnectFailed', 'Unauthenticated'].includes(error.code));

/** The cluster's present position, and the time of its last command. */
export const readPresent = ({ client, tenantId }: Reader): Promise<{ position: number; timestamp: number }> =>
  client.query({ tenantId, table: '$tables', limit: 1 });

export type TokenSource = () => Promise<string>;

/** Connects with a user's token, or with one of the target's. */
export async function connectTo(drill: Drill, source: TokenSource | 'adminToken' | 'visitorToken'): Promise<Reader> {
  const target = await drill.ask('target');
  const { endpoints, tls, tenantId } = target;
  const token =
    typeof source === 'function' ? source : target[source] && (async () => (await drill.ask('target'))[source] ?? '');
  return { client: await connect({ endpoints: [...endpoints], tls, token }), tenantId };
}
