import { dayMs } from '@kimberlite/auth/certificates';
import { fail } from '@kimberlite/tooling';
import { z } from 'zod';
import type { DraftDirectory } from './draft.ts';
import type { Cluster } from './model.ts';

// The record of past and present hosts in the cluster's directory. Once a host is removed from cluster.yaml, only this
// record has its ssh destination, and says whether its node must still be cleaned up.

export const knownHostsName = 'hosts.json';

/** How long `up` looks for a host that was down when it was removed. Each look can take seconds. */
export const lookoutDays = 30;

const schema = z.array(z.object({ address: z.string(), ssh: z.string(), removedAtMs: z.number().optional() }));

export type KnownHost = z.output<typeof schema>[number];

export function readKnownHosts(directory: DraftDirectory): readonly KnownHost[] {
  if (!directory.has(knownHostsName)) return [];
  const text = directory.read(knownHostsName);
  try {
    return schema.parse(JSON.parse(text));
  } catch {
    throw fail(
      'ConfigInvalid',
      `${directory.file(knownHostsName)} is damaged.`,
      'Restore it from a copy, or delete it.',
    );
  }
}

export const knownHostAt = (directory: DraftDirectory, address: string): KnownHost =>
  readKnownHosts(directory).find((host) => host.address === address) ?? { address, ssh: address };

/** Records a host, or forgets it if `host` is null. */
export function setKnownHost(
  directory: DraftDirectory,
  address: string,
  host: Omit<KnownHost, 'address'> | null,
): void {
  const others = readKnownHosts(directory).filter((each) => each.address !== address);
  const hosts = host === null ? others : [...others, { address, ...host }];
  directory.write({ name: knownHostsName, text: `${JSON.stringify(hosts, null, 2)}\n`, isSecret: false });
}

/** Records the listed hosts, and forgets those that were removed long ago. */
export function updateKnownHosts({ directory, members, nowMs }: Cluster): void {
  const known = readKnownHosts(directory);
  for (const { address, removedAtMs = nowMs } of known)
    if (nowMs - removedAtMs > lookoutDays * dayMs) setKnownHost(directory, address, null);
  for (const { address, name } of members) {
    const { ssh, removedAtMs } = knownHostAt(directory, address);
    if (ssh !== name || removedAtMs !== undefined) setKnownHost(directory, address, { ssh: name });
  }
}
