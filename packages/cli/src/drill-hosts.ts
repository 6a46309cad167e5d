// Opens the hosts of `kimberlite drill --cluster`.
import { resolve } from 'node:path';
import { type DrillFlags, type DrillName, faultsOf, requireHealth } from '@kimberlite/drill/front-end';
import type { DrillHosts } from '@kimberlite/tooling';
import type { ClusterOptions, Context } from './context.ts';

/** Loaded on demand, because a scratch cluster needs none of it. */
const faults = () => import('@kimberlite/operations/faults');

/**
 * Turns `--cluster` into endpoints. The drill uses ssh if `cluster up` manages the directory, unless `--endpoints` is
 * given too.
 */
export async function withChosenCluster(
  context: Context,
  flags: DrillFlags & ClusterOptions,
): Promise<DrillFlags & ClusterOptions> {
  if (flags.login === undefined || flags.cluster === undefined) return flags;
  const directory = resolve(context.directory, flags.cluster);
  const isOnHosts = flags.endpoints === undefined && (await faults()).managesHosts(directory);
  return { ...flags, endpoints: flags.login.urls.join(), ...(isOnHosts && { hostsDirectory: directory }) };
}

/** Runs `work` with the locked hosts of a healthy cluster, or without hosts if the flags name none. */
export async function withHosts<T>(
  { env }: Context,
  names: readonly DrillName[],
  { hostsDirectory: directory, all }: DrillFlags,
  work: (hosts?: DrillHosts) => Promise<T>,
): Promise<T> {
  if (directory === undefined) return work();
  // `observe` takes no lock. The operator may be observing a reboot, or a `cluster up`, which needs the lock itself.
  const purpose = names.includes('observe') ? null : `drill ${all === true ? '--all' : names.join()}`;
  const hosts = await (await faults()).openDrillHosts({ directory, env, purpose, faults: faultsOf(names) });
  try {
    await requireHealth(hosts);
    return await work(hosts);
  } finally {
    await hosts.close();
  }
}
