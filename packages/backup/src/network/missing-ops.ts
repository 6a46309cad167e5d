import type { Prepare } from '@kimberlite/base';
import { backupProtocol } from '@kimberlite/node';
import { type Endpoints, fail } from '@kimberlite/tooling';
import type { Catalog } from '../archive/catalog.ts';
import { CommittedOps } from './committed-ops.ts';
import { requestFrames, requestOffer, SourceError, type SourceNode } from './node-requests.ts';
import { Sources, Trimmed } from './sources.ts';

/**
 * The most bytes of missing ops to fetch, since they stay in memory for a whole restore. An archive normally lacks
 * about a second of ops.
 */
const missingBytesMax = 134_217_728;
/** How long to wait for any node to serve the ops. It outlasts a failover. */
const stuckMsMax = 10_000;

/** What a running cluster has committed after the end of an archive. */
export interface MissingOps {
  readonly prepares: readonly Prepare[];
  /**
   * The node's state after `prepares`. Null if `prepares` is incomplete, because the nodes have trimmed the ops or they
   * exceed `missingBytesMax`.
   */
  readonly state: backupProtocol.Progress | null;
  /** When the ops were requested, on the cluster's clock. */
  readonly askedAtMs: number;
}

type Fetched = Omit<MissingOps, 'askedAtMs'>;

/** Reads a node's log until it has reached `commit`. */
async function fetchFrom(
  node: SourceNode,
  end: backupProtocol.OpMark,
  commit: number,
  signal: AbortSignal,
): Promise<Fetched> {
  const ops = new CommittedOps(end);
  for await (const frames of requestFrames(node, backupProtocol.paths.log, { after: end.op }, signal)) {
    for (const frame of frames) {
      if (frame instanceof Uint8Array) ops.add(frame);
      else if (ops.confirm(frame) && frame.op >= commit) return { prepares: ops.take(), state: frame };
    }
    if (ops.bytes > missingBytesMax) return { prepares: ops.take(), state: null };
  }
  throw new SourceError('Unavailable', 'its stream ended early');
}

/**
 * Fetches the ops that the cluster has committed after `end`. Rejects unless the cluster has a quorum and its log
 * continues the archive. The nodes keep no record of the request.
 */
export async function fetchMissingOps(
  endpoints: Endpoints,
  { origin, firstOp }: Catalog,
  end: backupProtocol.OpMark,
  signal: AbortSignal,
): Promise<MissingOps> {
  const startedAt = performance.now();
  const onStuck = (reasons: string, forMs: number): void => {
    if (forMs > stuckMsMax)
      throw fail(
        'Unavailable',
        `No node sends its log:\n${reasons}`,
        'Check that this machine reaches the admin ports.',
      );
  };
  const sources = new Sources({ endpoints, archived: () => ({ cluster: origin.cluster, op: end.op }), onStuck });
  await sources.connect();
  const { commit, nowMs } = await sources.use(signal, async (node) => {
    const offer = await requestOffer(node, signal);
    if (firstOp !== null && offer.firstOp !== null && offer.firstOp !== firstOp)
      throw new SourceError('OtherHistory', 'it began with another first op');
    if (sources.commit === null) throw new SourceError('Unavailable', 'no primary has a quorum');
    return { commit: sources.commit, nowMs: offer.nowMs };
  });
  const byNodeMs = nowMs - (performance.now() - startedAt);
  const fetched = await sources
    .use(signal, (node) => fetchFrom(node, end, commit, signal))
    .catch((error: unknown): Fetched => {
      if (error instanceof Trimmed) return { prepares: [], state: null };
      throw error;
    });
  // Also estimate the time from the last op, and use the later estimate, because the log's timestamps can be ahead of a
  // node's clock.
  const byLogMs = (fetched.prepares.at(-1)?.header ?? end).timestamp / 1000 - (performance.now() - startedAt);
  return { askedAtMs: Math.max(byNodeMs, byLogMs), ...fetched };
}
