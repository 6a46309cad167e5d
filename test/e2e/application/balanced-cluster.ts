import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { clusterStatus } from '@kimberlite/client';
import { trustFlag } from '../../support/browser.ts';
import { startHaproxy, tlsRecipe } from '../../support/haproxy.ts';
import { freeBasePort, freePort } from '../../support/ports.ts';
import { startProcess, type TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';
import type { Application } from './application.ts';

const replicas = [0, 1, 2];
/** Differs from the browser's address, which must not count as a proxy's. */
const balancerAddress = '127.0.0.9';

/** Three nodes from `init --deploys` on loopback, which clients reach through the manual's haproxy. */
export async function startBalancedCluster(
  { installation, bin }: Application,
  haproxy: string,
  env: NodeJS.ProcessEnv,
) {
  const [basePort, port] = [await freeBasePort(), await freePort()];
  const directory = join(installation.path, 'cluster');
  const read = (file: string) => readFileSync(join(directory, file), 'utf8');
  const configOf = (replica: number) => join(directory, `node-${replica}.yaml`);
  const nodes: TestProcess[] = [];
  const start = (replica: number, more = {}) => {
    nodes[replica] = startProcess(bin, ['start', '--config', configOf(replica)], {
      cwd: directory,
      env: { ...env, ...more },
    });
  };

  const hosts = ['--hosts=127.0.0.1,127.0.0.1,127.0.0.1', '--extra-hosts=localhost', `--base-port=${basePort}`];
  await installation.run(bin, 'init', ...hosts, '--out', directory, '--deploys');
  // The nodes share their cores with two browsers, so they get longer to answer each other.
  const settings = `trustedProxies: [${balancerAddress}]\nadvertisedClient: wss://localhost:${port}\nfailureTimeoutMs: 3000\n`;
  for (const replica of replicas) {
    writeFileSync(configOf(replica), read(`node-${replica}.yaml`).replace(/^advertisedClient:.*\n/m, '') + settings);
    await installation.run(bin, 'format', '--config', configOf(replica));
    start(replica);
  }

  const endpoints = replicas.map((replica) => `wss://127.0.0.1:${basePort + replica}`);
  const access = { token: read('admin.token').trim(), tls: { ca: read('ca.pem') } };
  const rows = async () => (await clusterStatus(endpoints, access)).replicas;
  const caughtUp = () =>
    until(
      'every node has caught up',
      async () => (await rows()).filter((row) => row.health?.isCaughtUp).length === replicas.length,
    );
  await caughtUp();
  const balancer = startHaproxy(
    haproxy,
    directory,
    tlsRecipe(port, basePort).replace('default-server', `$& source ${balancerAddress}`),
  );

  return {
    url: `https://localhost:${port}/`,
    directory,
    browserFlags: [trustFlag(...replicas.map((replica) => read(`node-${replica}.pem`)))],
    logs: () => [...nodes, balancer].map(({ out, err }) => (out + err).slice(-5000)).join('\n\n'),
    /** Restarts one node at a time with these additional variables. */
    async restartWith(variables: NodeJS.ProcessEnv): Promise<void> {
      for (const replica of replicas) {
        await nodes[replica].kill('SIGTERM');
        start(replica, variables);
        await caughtUp();
      }
    },
    async killPrimary(): Promise<void> {
      await nodes[(await rows()).find(({ role }) => role === 'primary').replica].kill();
    },
  };
}
