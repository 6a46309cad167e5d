import { rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { cleanUp } from './cleanup.ts';
import { temporaryDirectory } from './files.ts';
import { freePorts } from './ports.ts';
import { TestProcess } from './process.ts';
import { until } from './wait.ts';

export const bucket = 'backups';
export const credentials = { accessKey: 'test-access-key', secretKey: 'test-secret-key' };

/** Variables that point every AWS service, including the metadata services, at one loopback address. */
export const awsEnv = (endpoint: string): Record<string, string> => ({
  AWS_ACCESS_KEY_ID: credentials.accessKey,
  AWS_SECRET_ACCESS_KEY: credentials.secretKey,
  AWS_SESSION_TOKEN: '',
  AWS_PROFILE: '',
  AWS_REGION: 'us-east-1',
  AWS_ENDPOINT_URL: endpoint,
  AWS_ENDPOINT_URL_S3: endpoint,
  AWS_ENDPOINT_URL_STS: endpoint,
  AWS_EC2_METADATA_SERVICE_ENDPOINT: endpoint,
  AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: '',
  AWS_CONTAINER_CREDENTIALS_FULL_URI: '',
  AWS_CONFIG_FILE: '/nonexistent',
  AWS_SHARED_CREDENTIALS_FILE: '/nonexistent',
});

export interface S3Server {
  readonly endpoint: string;
  readonly stop: () => Promise<void>;
}

const services = ['master', 'volume', 'filer', 's3'];

/** Starts SeaweedFS on loopback with one bucket. It delays writes for its first 15 seconds. The caller stops it. */
export async function startSeaweed(weed: string): Promise<S3Server> {
  const directory = temporaryDirectory();
  const config = join(directory.path, 's3.json');
  const actions = ['Admin', 'Read', 'Write', 'List'];
  writeFileSync(config, JSON.stringify({ identities: [{ name: 'test', credentials: [credentials], actions }] }));
  const free = await freePorts(8);
  const ports = Object.fromEntries(
    services.flatMap((name) => [
      [`${name}.port`, free.pop()],
      [`${name}.port.grpc`, free.pop()],
    ]),
  );
  const flags = {
    ...ports,
    dir: directory.path,
    ip: '127.0.0.1',
    'ip.bind': '127.0.0.1',
    'master.telemetry': false,
    'master.volumeSizeLimitMB': 1024,
    'volume.max': 32,
    'filer.localSocket': join(directory.path, 'filer.sock'),
    s3: true,
    's3.ip.bind': '127.0.0.1',
    's3.config': config,
    's3.port.iceberg': 0,
    's3.localSocket': join(directory.path, 's3.sock'),
  };
  const args = ['server', ...Object.entries(flags).map(([name, value]) => `-${name}=${value}`)];
  const server = new TestProcess(weed, args, { cwd: directory.path });
  const stop = async (): Promise<void> => {
    await server.kill();
    directory.remove();
    // SeaweedFS has no flag for the place of these.
    for (const name of services)
      rmSync(`/tmp/seaweedfs-${name}-grpc-${ports[`${name}.port.grpc`]}.sock`, { force: true });
  };
  const endpoint = `http://127.0.0.1:${ports['s3.port']}`;
  // A folder under /buckets is a bucket, and a write through the filer proves that a volume is ready.
  const file = `http://127.0.0.1:${ports['filer.port']}/buckets/${bucket}/ready`;
  const isReady = async (): Promise<boolean> =>
    (await fetch(endpoint)).status === 403 && (await fetch(file, { method: 'PUT', body: 'ready' })).ok;
  try {
    await until('SeaweedFS is ready', () => isReady().catch(() => false));
  } catch (error) {
    await stop();
    throw new Error(`${String(error)}\n${server.err}`);
  }
  return { endpoint, stop };
}

/** Serves HTTP on loopback until the calling test ends. Returns the URL. */
export async function serveHttp(handle: (request: IncomingMessage, response: ServerResponse) => void): Promise<string> {
  const server = createServer(handle);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  cleanUp(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/**
 * `loseAnswer` lets the store carry the request out. `cutAnswer` sends half of the body. `pretend` answers 200 itself.
 */
export type Fault = 'none' | 'reset' | 'throttle' | 'deny' | 'noRoute' | 'loseAnswer' | 'cutAnswer' | 'pretend';

export interface FaultyStore {
  readonly env: Record<string, string>;
  /** The method and URL of each request so far. */
  readonly requests: string[];
  fault: (request: IncomingMessage) => Fault;
}

const errorXml = (code: string): string => `<Error><Code>${code}</Code><Message>Injected.</Message></Error>`;

/** A proxy in front of a store, which injects the fault that `fault` chooses for each request. */
export async function faultyStore({ endpoint }: S3Server): Promise<FaultyStore> {
  const url = await serveHttp((incoming, response) => {
    proxy.requests.push(`${incoming.method} ${incoming.url}`);
    const fault = proxy.fault(incoming);
    if (fault === 'reset') return void response.destroy();
    if (fault === 'throttle') return void response.writeHead(503).end(errorXml('SlowDown'));
    if (fault === 'deny') return void response.writeHead(403).end(errorXml('AccessDenied'));
    if (fault === 'noRoute') return void response.writeHead(404).end('404 page not found');
    if (fault === 'pretend') return void response.writeHead(200, { etag: '"pretended"' }).end();
    const { method, headers } = incoming;
    const outgoing = request(`${endpoint}${incoming.url}`, { method, headers, agent: false }, async (answer) => {
      const body = Buffer.concat(await answer.toArray().catch(() => []));
      if (fault === 'loseAnswer') return void response.destroy();
      response.writeHead(answer.statusCode ?? 500, answer.headers);
      if (fault === 'cutAnswer') response.write(body.subarray(0, body.length >> 1), () => response.destroy());
      else response.end(body);
    });
    incoming.on('error', () => outgoing.destroy()).pipe(outgoing.on('error', () => response.destroy()));
  });
  const proxy: FaultyStore = { env: awsEnv(url), requests: [], fault: () => 'none' };
  return proxy;
}
