import { appendFileSync, cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { repository } from '../support/files.ts';
import { caughtUp } from './access.ts';
import type { TestHost } from './lab/host.ts';
import type { Lab } from './lab/lab.ts';

export interface ManualOptions {
  /** A built checkout, whose command and units are used. Default: this one. */
  readonly checkout?: string;
  /** More flags for `init`. */
  readonly flags?: readonly string[];
  /** Lines to add to each node's configuration. */
  readonly settings?: string;
}

/** The commands that a unit's opening comment lists for its host. */
function stepsOf(unit: string): string {
  const comment = unit.slice(unit.indexOf('before the first start'), unit.indexOf('[Unit]'));
  return [...comment.matchAll(/^# {3}(.+)$/gm)].map(([, command]) => command).join('\n');
}

/** Follows a unit's comment in a copy of `files` on the host, and starts the unit. */
export async function installUnit(
  host: TestHost,
  checkout: string,
  name: string,
  files: string,
  replica = 0,
): Promise<void> {
  const unit = readFileSync(join(checkout, 'deploy/systemd', name), 'utf8');
  cpSync(files, host.path('/srv/files'), { recursive: true });
  const script = `cat >/etc/systemd/system/${name}
    cd /srv/files
    ${stepsOf(unit).replaceAll('node-N', `node-${replica}`)}
    rm -r /srv/files
    systemctl enable --now ${name}`;
  await host.run(script, unit);
}

/** Creates a cluster on all of the lab's hosts with `init` and the shipped unit. Its directory is `cluster`. */
export async function setUpByTheManual(
  lab: Lab,
  { checkout = repository, flags = [], settings = '' }: ManualOptions = {},
): Promise<void> {
  const { hosts } = lab;
  const directory = join(lab.directory, 'cluster');
  const init = ['init', `--hosts=${hosts.map(({ name }) => name)}`, '--data-dir=/var/lib/kimberlite', '--out=cluster'];
  expect(await lab.cli([...init, ...flags], { bin: join(checkout, 'packages/cli/bin/kimberlite.js') })).toMatchObject({
    code: 0,
  });
  await Promise.all(
    hosts.map(async (host, replica) => {
      appendFileSync(join(directory, `node-${replica}.yaml`), settings);
      await host.mountCheckout(checkout);
      await installUnit(host, checkout, 'kimberlite.service', directory, replica);
    }),
  );
  await caughtUp(lab, hosts.length);
}

/** Starts the shipped archiver on a host of that cluster. It archives to its state directory. */
export async function startArchiverByTheManual(lab: Lab, host: TestHost, checkout = repository): Promise<void> {
  const files = join(lab.directory, 'archiver');
  cpSync(join(lab.directory, 'cluster/ca.pem'), join(files, 'ca.pem'));
  const create = 'token create --key cluster/signing-key.pem --role admin --subject archiver --ttl 730d';
  appendFileSync(join(files, 'archiver.token'), await lab.kimberlite(...create.split(' ')));
  const env = readFileSync(join(checkout, 'deploy/systemd/archiver.env'), 'utf8');
  appendFileSync(join(files, 'archiver.env'), env.replaceAll('.internal', ''));
  await installUnit(host, checkout, 'kimberlite-archiver.service', files);
}
