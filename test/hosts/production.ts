import { expect } from 'vitest';
import { failureTimeoutMs, statusOf } from './access.ts';
import type { Acme } from './lab/acme.ts';
import type { Bucket } from './lab/bucket.ts';
import type { TestHost } from './lab/host.ts';
import { domain, type Lab } from './lab/lab.ts';

export const site = `https://${domain}/`;

/** The manual's first command, with the lab's ACME server. */
export const firstUp = (acme: Acme, bucket: Bucket): string[] => [
  ...['cluster', 'up', '--hosts', 'db-0,db-1,db-2', '--domain', domain, '--backup', bucket.url],
  ...['--acme-directory', acme.directory, '--acme-ca', acme.caFile, '--set', `failureTimeoutMs=${failureTimeoutMs}`],
];

/** Waits until the primary knows of an archiver on a host that is on. */
export async function archivingHost(lab: Lab): Promise<TestHost> {
  let host: TestHost | undefined;
  const find = async () => {
    const primary = (await statusOf(lab)).replicas.find(({ role }) => role === 'primary');
    host = lab.hosts.find(({ name }) => name === primary?.archives?.[0]?.archiver);
    return host?.name;
  };
  await expect.poll(find, { timeout: 180_000, interval: 500 }).toBeDefined();
  return host;
}
