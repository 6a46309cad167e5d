import { epochOf, formatView } from '@kimberlite/base';
import { errorMessage } from '@kimberlite/base/internal';
import { waitFor } from '@kimberlite/tooling';
import type { Recorded, Span } from './load.ts';
import type { NodeStatus } from './node-status.ts';
import type { StruckCluster } from './struck-cluster.ts';

// Observations that show that a fault took effect. A drill without them would pass on an undisturbed cluster.

interface Watched {
  readonly cluster: StruckCluster;
  readonly signal?: AbortSignal;
}

/** How long to wait for nodes to answer or for a fault to show. It allows for a restart on a loaded machine. */
export const answerMsMax = 120_000;

/** Fails the drill unless `holds`. `missing` names what was not observed. */
export function demand(holds: boolean, missing: string): asserts holds {
  if (!holds) throw new Error(`the fault did not take effect: ${missing}`);
}

/** Waits for a sign of the fault, and fails the drill if none comes. */
export async function awaitSign<T>(stage: Watched, sign: string, look: () => Promise<T | undefined>): Promise<T> {
  try {
    return await waitFor(sign, look, { timeoutMs: answerMsMax, everyMs: 50, ...stage });
  } catch (error) {
    stage.signal?.throwIfAborted();
    throw new Error(`the fault did not have its expected effect: ${errorMessage(error)}`);
  }
}

/** Waits until every node answers, and returns their statuses. */
export function answering(stage: Watched): Promise<NodeStatus[]> {
  const all = async (): Promise<NodeStatus[] | undefined> => {
    const rows = await stage.cluster.statuses();
    return rows.every((row) => row !== undefined) ? rows : undefined;
  };
  return waitFor('every node to answer', all, { timeoutMs: answerMsMax, ...stage });
}

/** Waits until every node runs under the newest protocol version that it supports, and returns their statuses. */
export const newestVersionInForce = (stage: Watched): Promise<NodeStatus[]> =>
  awaitSign(stage, 'the newest protocol version to come into force', async () => {
    const rows = await answering(stage);
    return rows.every(({ versionInForce, versionNewest }) => versionInForce === versionNewest) ? rows : undefined;
  });

export const highestView = (rows: readonly (NodeStatus | undefined)[]): number =>
  Math.max(0, ...rows.map((row) => row?.view ?? 0));

const describeRise = (from: number, to: number): string =>
  `the view rose from ${formatView(from)} to ${formatView(to)}`;

export async function viewChanged(stage: Watched, before: readonly NodeStatus[]): Promise<string> {
  const [from, to] = [highestView(before), highestView(await answering(stage))];
  demand(to > from, `the cluster is still in ${formatView(from)}`);
  return describeRise(from, to);
}

/**
 * Describes the view changes since `before`, without requiring any. View numbers are subtracted only within one epoch,
 * because each epoch counts its own.
 */
export async function viewChanges(stage: Watched, before: readonly NodeStatus[]): Promise<string> {
  const [from, to] = [highestView(before), highestView(await answering(stage))];
  return epochOf(from) === epochOf(to) ? `view changes: ${to - from}` : describeRise(from, to);
}

/** Percentiles of the acknowledged reads or writes that began and ended in the span, or 0 without any. */
export function latenciesMs(
  history: readonly Recorded[],
  calls: 'read' | 'write',
  { from, to }: Span,
): { readonly p50: number; readonly p99: number } {
  const sorted = history
    .filter(({ kind, outcome }) => (kind === 'read') === (calls === 'read') && outcome === 'ok')
    .filter(({ invokedAt, returnedAt }) => invokedAt >= from && returnedAt <= to)
    .map(({ invokedAt, returnedAt }) => returnedAt - invokedAt)
    .sort((a, b) => a - b);
  return { p50: sorted[sorted.length >> 1] ?? 0, p99: sorted[Math.floor(sorted.length * 0.99)] ?? 0 };
}

export const medianWriteMs = (history: readonly Recorded[], from: number, to: number): number =>
  latenciesMs(history, 'write', { from, to }).p50;

export async function newProcesses(
  stage: Watched,
  before: readonly NodeStatus[],
  replicas: readonly number[],
): Promise<string> {
  const after = await answering(stage);
  const each = replicas.map((replica) => {
    const [from, to] = [before, after].map((rows) => rows.find((row) => row.replica === replica)?.pid);
    demand(from !== to, `node ${replica} is still process ${from}`);
    return `node ${replica} was process ${from} and is now ${to}`;
  });
  return each.join('; ');
}
