import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { reportOf, statusOf } from '@kimberlite/tooling';
import { type Context, endpointsOf } from '../context.ts';
import { askPrimary, newestOf, pause } from '../operate.ts';
import { line } from '../terminal.ts';
import type { KubernetesApi } from './api.ts';
import { copyFiles, type CopyOptions } from './copy-files.ts';
import { permitFile } from './pod-files.ts';

/** As often as a node rereads its files. */
const pollMs = 1000;
const zoneLabel = 'topology.kubernetes.io/zone';

/** The zone of a Kubernetes host. The zone only guides the choice of a primary, so a node can start without one. */
export async function zoneOfHost(context: Context, api: KubernetesApi, host: string): Promise<string | undefined> {
  try {
    return (await api.get(`/api/v1/nodes/${host}`))?.metadata?.labels?.[zoneLabel];
  } catch (error) {
    line(context.terminal.err, `warning: the node starts without a zone. ${reportOf(error).message}`);
    return undefined;
  }
}

/** Keeps the node's files current, and promotes a node that was allowed to join. Runs until the process ends. */
export async function runSidecar(context: Context, options: CopyOptions): Promise<void> {
  const { replica, permits } = options;
  const copy = (): void => {
    const changed = copyFiles(options);
    if (changed.length > 0) line(context.terminal.out, `updated ${changed.join(', ')}`);
  };
  const tokenFile = join(permits, permitFile(replica, 'join'));
  let isVoter = false;
  const promote = async (): Promise<void> => {
    if (isVoter || !existsSync(tokenFile)) return;
    const endpoints = endpointsOf(context, { tokenFile });
    isVoter = newestOf((await statusOf(endpoints)).replicas).voters.includes(replica);
    if (isVoter) return line(context.terminal.out, `replica ${replica} is a voter`);
    const { ok, reason } = await askPrimary(endpoints, `/members/${replica}/promote`);
    if (ok !== true) throw new Error(`replica ${replica} cannot be promoted yet: ${String(reason)}`);
  };
  // Separate loops, because an unreachable cluster must not delay a renewed certificate.
  await Promise.all([repeat(context, copy), repeat(context, promote)]);
}

/** Reports a failure when it differs from the previous one. */
async function repeat(context: Context, step: () => void | Promise<void>): Promise<never> {
  let previous = '';
  for (;;) {
    try {
      await step();
      previous = '';
    } catch (error) {
      const { message } = reportOf(error);
      if (message !== previous) line(context.terminal.err, `waiting: ${message}`);
      previous = message;
    }
    await pause(pollMs);
  }
}
