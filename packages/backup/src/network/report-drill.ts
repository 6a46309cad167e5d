import { type Endpoints, statusOf } from '@kimberlite/tooling';
import { sendReport } from './node-requests.ts';
import { Sources } from './sources.ts';

/** Reports a restore drill that has passed to every node. Returns the replicas whose status now shows it. */
export async function reportRestoreDrill(
  endpoints: Endpoints,
  recoveryMs: number,
  lossMs: number,
): Promise<readonly number[]> {
  const sources = new Sources({ endpoints, archived: () => null, onStuck: () => {} });
  await sources.connect();
  await Promise.allSettled(sources.nodes.map((node) => sendReport(node, { recoveryMs, lossMs })));
  // Check the status to see which nodes have recorded the report, because a node of an earlier release accepts it and
  // ignores it.
  const { replicas } = await statusOf(endpoints);
  return replicas.flatMap((row) => (row.reachable && row.restoreDrill?.recoveryMs === recoveryMs ? row.replica : []));
}
