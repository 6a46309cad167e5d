import { formatView } from '@kimberlite/base';
import { waitFor } from '@kimberlite/tooling';
import type { ClusterAccess } from '../cluster-access.ts';
import type { Inject } from '../faults.ts';
import { primaryAmong } from '../node-status.ts';
import type { CustomScenario } from '../scenario.ts';

/** Asks the primary to hand over. Resolves to null if it agreed, and otherwise to the reason. */
export type HandOver = (endpoints: readonly string[], access: ClusterAccess) => Promise<string | null>;

/**
 * How long to wait for the new primary by default. It is far longer than a view change takes, even on a loaded machine.
 */
const takeOverMsDefault = 30_000;

/** Moves the primary role to the next node, as `kimberlite transfer` does. */
export function transferScenario(handOver: HandOver, takeOverMsMax = takeOverMsDefault): CustomScenario {
  const inject: Inject = async ({ cluster, signal }) => {
    const from = await cluster.primary();
    const at = performance.now();
    const refusal = await handOver(cluster.endpoints, cluster.access ?? {});
    if (refusal !== null) throw new Error(`the transfer failed: ${refusal}`);
    const successor = async () => {
      const rows = await cluster.statuses();
      const row = rows[primaryAmong(rows) ?? -1];
      return row?.replica === from ? undefined : row;
    };
    const waiting = { timeoutMs: takeOverMsMax, everyMs: 100, ...(signal && { signal }) };
    const { replica, view } = await waitFor(`a primary other than node ${from}`, successor, waiting);
    const evidence = `the primary role moved from node ${from} to node ${replica}, in ${formatView(view)}`;
    return { kind: 'transfer', replicas: [from], at, repair: async () => {}, evidence: async () => evidence };
  };
  return { name: 'transfer', inject };
}
