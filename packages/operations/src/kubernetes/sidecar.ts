import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type Endpoints, reportOf, statusOf } from '@kimberlite/tooling';
import type { Messages } from '../messages.ts';
import { askPrimary, newestOf, pause } from '../operate.ts';
import type { KubernetesApi } from './api.ts';
import { copyFiles, type CopyOptions } from './copy-files.ts';
import { permitFile } from './pod-files.ts';

export interface SidecarOptions extends CopyOptions {
  /** The cluster's endpoints, with the token in this file. */
  readonly endpointsWith: (tokenFile: string) => Endpoints;
}

/** The interval of the sidecar's checks, which equals that at which a node rereads its files. */
const pollMs = 1000;
const zoneLabel = 'topology.kubernetes.io/zone';

/** The zone of a Kubernetes host. The zone only guides the choice of a primary, so a node can start without one. */
export async function zoneOfHost(messages: Messages, api: KubernetesApi, host: string): Promise<string | undefined> {
  try {
    return (await api.get(`/api/v1/nodes/${host}`))?.metadata?.labels?.[zoneLabel];
  } catch (error) {
    messages.warn(`warning: the node starts without a zone. ${reportOf(error).message}`);
    return undefined;
  }
}

/** Keeps the node's files current, and promotes a node that was allowed to join. Runs until the process ends. */
export async function runSidecar(messages: Messages, options: SidecarOptions): Promise<void> {
  const { replica, permits } = options;
  const copy = (): void => {
    const changed = copyFiles(options);
    if (changed.length > 0) messages.info(`updated ${changed.join(', ')}`);
  };
  const tokenFile = join(permits, permitFile(replica, 'join'));
  let isVoter = false;
  const promote = async (): Promise<void> => {
    if (isVoter || !existsSync(tokenFile)) return;
    const endpoints = options.endpointsWith(tokenFile);
    isVoter = newestOf((await statusOf(endpoints)).replicas).voters.includes(replica);
    if (isVoter) return messages.info(`replica ${replica} is a voter`);
    const { ok, reason } = await askPrimary(endpoints, `/members/${replica}/promote`);
    if (ok !== true) throw new Error(`replica ${replica} cannot be promoted yet: ${String(reason)}`);
  };
  // Separate loops, because an unreachable cluster must not delay a renewed certificate.
  await Promise.all([repeat(messages, copy), repeat(messages, promote)]);
}

/**
 * Runs `step` forever, pausing between runs. An error is logged only if its message differs from that of the previous
 * run.
 */
async function repeat(messages: Messages, step: () => void | Promise<void>): Promise<never> {
  let previous = '';
  for (;;) {
    try {
      await step();
      previous = '';
    } catch (error) {
      const { message } = reportOf(error);
      if (message !== previous) messages.warn(`waiting: ${message}`);
      previous = message;
    }
    await pause(pollMs);
  }
}
