import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import type { TestContext } from 'vitest';
import { directoryForTest } from '../../support/files.ts';
import { freePorts } from '../../support/ports.ts';
import { startProcess } from '../../support/process.ts';
import { findProgram, helm } from '../../support/programs.ts';
import { until } from '../../support/wait.ts';
import { outputOf } from './chart.ts';

const fromCondaForge = (name: string, from: string) =>
  findProgram({
    names: [name],
    variable: `KIMBERLITE_${name.toUpperCase().replaceAll('-', '_')}`,
    install: `micromamba install -c conda-forge ${from}`,
  });
const etcd = fromCondaForge('etcd', 'etcd');
const apiServer = fromCondaForge('kube-apiserver', 'kubernetes-server');
const controllerManager = fromCondaForge('kube-controller-manager', 'kubernetes-server');
const kubectl = fromCondaForge('kubectl', 'kubernetes-client');

const controllers =
  'statefulset,deployment,replicaset,serviceaccount,root-ca-cert-publisher,garbagecollector,pvc-protection';
const startTimeoutMs = 180_000;

export interface ControlPlane {
  readonly port: number;
  /** Sends a request as an administrator. Null if the object does not exist; rejects on any other failure. */
  readonly api: <T>(method: string, path: string, body?: object) => Promise<T | null>;
  readonly helm: (args: readonly string[]) => Promise<string>;
  readonly kubectl: (args: readonly string[], stdin?: string) => Promise<string>;
}

/** Runs etcd, an API server with RBAC, and the workload controllers on loopback until the calling test ends. */
export async function startControlPlane(test: Pick<TestContext, 'skip'>): Promise<ControlPlane> {
  for (const program of [etcd, apiServer, controllerManager, kubectl, helm]) program.require(test);
  const directory = directoryForTest();
  const file = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const [port = 0, ...etcdPorts] = await freePorts(3);
  const [store, peer] = etcdPorts.map((each) => `http://127.0.0.1:${each}`);
  startProcess(etcd.require(test), [
    `--data-dir=${join(directory, 'etcd')}`,
    `--listen-client-urls=${store}`,
    `--advertise-client-urls=${store}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=default=${peer}`,
  ]);
  const token = randomUUID();
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const accountKey = file('account.pem', privateKey.export({ type: 'sec1', format: 'pem' }).toString());
  const server = `https://127.0.0.1:${port}`;
  startProcess(apiServer.require(test), [
    `--etcd-servers=${store}`,
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    `--secure-port=${port}`,
    `--cert-dir=${directory}`,
    '--endpoint-reconciler-type=none',
    '--service-cluster-ip-range=10.96.0.0/24',
    '--authorization-mode=RBAC',
    `--token-auth-file=${file('tokens.csv', `${token},admin,admin,system:masters\n`)}`,
    `--service-account-issuer=${server}`,
    `--service-account-key-file=${accountKey}`,
    `--service-account-signing-key-file=${accountKey}`,
  ]);
  const caFile = join(directory, 'apiserver.crt');
  const agent = new Agent({ keepAlive: true });
  const send = (method: string, path: string, body?: object): Promise<IncomingMessage> => {
    const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json';
    const headers = { authorization: `Bearer ${token}`, 'content-type': type };
    const options = { method, headers, agent, ca: readFileSync(caFile) };
    return new Promise((resolve, reject) =>
      request(server + path, options, resolve)
        .on('error', reject)
        .end(body && JSON.stringify(body)),
    );
  };
  const isReady = async (): Promise<boolean> =>
    existsSync(caFile) && (await send('GET', '/readyz').catch(() => null))?.resume().statusCode === 200;
  await until('the API server is ready', isReady, startTimeoutMs);

  const kubeconfig = file(
    'kubeconfig',
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: { server, 'certificate-authority': caFile } }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }),
  );
  startProcess(controllerManager.require(test), [
    `--kubeconfig=${kubeconfig}`,
    '--bind-address=127.0.0.1',
    '--secure-port=0',
    '--leader-elect=false',
    `--root-ca-file=${caFile}`,
    `--controllers=${controllers}`,
  ]);
  const env = { HOME: directory, KUBECONFIG: kubeconfig };
  return {
    port,
    api: async (method, path, body) => {
      const response = await send(method, path, body);
      const text = await readText(response);
      if (response.statusCode === 404) return null;
      if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${path}: ${text}`);
      return JSON.parse(text);
    },
    helm: (args) => outputOf(helm.require(test), [`--kubeconfig=${kubeconfig}`, ...args], { env }),
    kubectl: (args, stdin) => outputOf(kubectl.require(test), [`--kubeconfig=${kubeconfig}`, ...args], { env, stdin }),
  };
}
