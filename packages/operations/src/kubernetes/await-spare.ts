import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import type { NodeConfig } from '@kimberlite/node';
import { askAdminPort } from '@kimberlite/tooling';
import { pause } from '../operate.ts';
import { listens } from './peer-probe.ts';
import { podsMax } from './pod-files.ts';

// Delays a pod's shutdown until the cluster can accept writes without its node. Kubernetes does not ensure that: a
// StatefulSet whose pods start in parallel replaces a pod even while another is down, and ignores the disruption
// budget.

/**
 * Whether the cluster needs this node to accept writes. `unclear` means that no primary can commit, or that the primary
 * commits while this node is not ready. Both also happen briefly during a view change.
 */
export type Need = 'spare' | 'needed' | 'unclear';

export interface StoppingPod {
  readonly need: () => Promise<Need>;
  /** Lets the other pods see whether this one is waiting. */
  readonly show: (isWaiting: boolean) => void;
  readonly isOtherWaiting: () => Promise<boolean>;
  readonly pause: () => Promise<void>;
  /**
   * After this many consecutive `unclear` results from `need`, the pod assumes that its node is not helping the
   * cluster, and stops.
   */
  readonly unclearRoundsMax: number;
}

/**
 * Resolves once the node can stop without stopping writes, or another pod is waiting too. A rollout stops one pod at a
 * time, so two waiting pods mean a deliberate shutdown.
 */
export async function awaitSpare(pod: StoppingPod): Promise<void> {
  for (let unclear = 0; unclear < pod.unclearRoundsMax; await pod.pause()) {
    const need = await pod.need();
    pod.show(need === 'needed');
    if (need === 'spare' || (need === 'needed' && (await pod.isOtherWaiting()))) break;
    unclear = need === 'unclear' ? unclear + 1 : 0;
  }
  pod.show(false);
}

const gauge = (metrics: string, name: string): number =>
  Number(new RegExp(`^kimberlite_cluster_${name}(?:\\{.*\\})? (\\S+)$`, 'm').exec(metrics)?.[1]);

/**
 * Decides whether the cluster needs this node. `metrics` has the Prometheus text of each pod that answered, and
 * `isReady` is this node's readiness.
 */
export function needOf(metrics: readonly string[], isReady: boolean): Need {
  const primary = metrics.find((text) => gauge(text, 'can_commit') === 1);
  if (primary === undefined) return 'unclear';
  // Do not wait in a cluster of fewer than three voters. It can never tolerate a stopped node, so the wait would not
  // end.
  if (gauge(primary, 'can_lose') > 0 || gauge(primary, 'voters') < 3) return 'spare';
  return isReady ? 'needed' : 'unclear';
}

const pollMs = 1000;
const answerMsMax = 3000;
const unclearMsMin = 10_000;
/** A pod listens on this port while it waits to stop, so that the other pods can tell that it is waiting. */
const waitingPort = 7031;

/**
 * Implements `StoppingPod` for the pod that this process runs in. It makes only requests that need no token, because
 * the node's container must not hold one.
 */
export function ownPod({ advertisedAdmin, replica, tlsCa, failureTimeoutMs }: NodeConfig): StoppingPod {
  const urlOf = (index: number): URL => new URL(String(advertisedAdmin).replace(/-\d\./, `-${index}.`));
  const all = Array.from({ length: podsMax }, (_, index) => index);
  const fetchText = async (index: number, path: string): Promise<string | null> => {
    try {
      const request = { ca: tlsCa && readFileSync(tlsCa, 'utf8'), signal: AbortSignal.timeout(answerMsMax) };
      const { status, text } = await askAdminPort(new URL(path, urlOf(index)).href, request);
      return status === 200 ? text : null;
    } catch {
      return null;
    }
  };
  const server = createServer((socket) => socket.destroy()).on('error', () => {});
  return {
    async need() {
      const metrics = await Promise.all(all.map((index) => fetchText(index, '/metrics')));
      return needOf(
        metrics.filter((text) => text !== null),
        (await fetchText(replica, '/readyz')) !== null,
      );
    },
    show(isWaiting) {
      if (isWaiting && !server.listening) server.listen({ host: '0.0.0.0', port: waitingPort });
      if (!isWaiting && server.listening) server.close();
    },
    async isOtherWaiting() {
      const others = all.filter((index) => index !== replica);
      return (
        await Promise.all(others.map((index) => listens({ host: urlOf(index).hostname, port: waitingPort })))
      ).includes(true);
    },
    pause: () => pause(pollMs),
    unclearRoundsMax: Math.max(unclearMsMin, 3 * failureTimeoutMs) / pollMs,
  };
}
