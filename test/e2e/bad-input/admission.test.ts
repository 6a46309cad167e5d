import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { clientId, clusterId, protocolVersion } from '@kimberlite/base';
import { connect } from '@kimberlite/client';
import { waitFor } from '@kimberlite/drill';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import { codec, RawClient } from '../../support/raw-client.ts';

// Nodes refuse foreign web pages, and clients and replicas of another cluster or version.

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startCluster();
}, 120_000);
afterAll(() => cluster?.destroy());

const ports = (replica = 0) => cluster.member(replica);

function get(
  port: number,
  path: string,
  headers: Record<string, string>,
): Promise<{ status: number; body: string; headers: unknown }> {
  return new Promise((resolve, reject) => {
    const sent = httpRequest({ host: '127.0.0.1', port, path, headers }, (response) => {
      let body = '';
      response.on('data', (text: Buffer) => {
        body += text.toString();
      });
      response.on('end', () => resolve({ status: response.statusCode ?? 0, body, headers: response.headers }));
    });
    sent.once('error', reject);
    sent.end();
  });
}

const upgrade = {
  connection: 'Upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
};

describe('web pages', () => {
  test('the admin port refuses a foreign origin', async () => {
    const { status, body, headers } = await get(ports().admin, '/status', { origin: 'https://evil.example' });
    expect(status).toBe(403);
    expect(body).toMatch(/https:\/\/evil\.example.*allowedOrigins/);
    expect(headers).not.toHaveProperty('access-control-allow-origin');
  });

  test('the admin port refuses a foreign host name, as in DNS rebinding', async () => {
    const { status, body } = await get(ports().admin, '/status', { host: 'evil.example' });
    expect(status).toBe(403);
    expect(body).toMatch(/evil\.example.*allowedHosts/);
  });

  test.each([
    ['client', { origin: 'https://evil.example' }, /evil\.example.*allowedOrigins/],
    ['client', { origin: 'null' }, /allowedOrigins/],
    ['client', { host: 'evil.example:7001' }, /evil\.example.*allowedHosts/],
    ['peer', { origin: 'http://127.0.0.1' }, /cannot use the peer port/],
  ] as const)('the %s port refuses an upgrade with %o', async (port, headers, text) => {
    const { status, body } = await get(ports()[port], '/peer', { ...upgrade, ...headers });
    expect(status).toBe(403);
    expect(body).toMatch(text);
  });

  test("the cluster's own dashboard is admitted", async () => {
    const own = `http://127.0.0.1:${ports(1).admin}`;
    expect(await get(ports().admin, '/status', { origin: own })).toMatchObject({
      status: 200,
      headers: { 'access-control-allow-origin': own },
    });
    const client = await RawClient.open(`ws://127.0.0.1:${ports().client}`, { origin: own });
    client.close();
  });

  test('the client port explains itself to a browser', async () => {
    const { status, body } = await get(ports().client, '/', {});
    expect(status).toBe(426);
    expect(body).toMatch(/client port.*SDK/);
  });
});

describe('a node closes the connection of a client', () => {
  const hello = { type: 'hello', protocolVersion: 1, client: clientId('1'.repeat(32)), cluster: null } as const;
  const newer = protocolVersion + 1;
  test.each([
    ['of another cluster', { ...hello, cluster: clusterId('f'.repeat(32)) }, 'wrong-cluster', /check the endpoints/],
    [
      'of another version',
      { ...hello, protocolVersion: newer },
      'wrong-version',
      `version ${newer}: use an older client`,
    ],
  ] as const)('%s', async (_name, greeting, code, text) => {
    const client = await RawClient.open(`ws://127.0.0.1:${ports().client}`);
    client.send([greeting]);
    expect(await client.next('error')).toMatchObject({ code, message: expect.stringMatching(text) });
    await client.closed;
  });

  test('that sends another message before hello', async () => {
    const client = await RawClient.open(`ws://127.0.0.1:${ports().client}`);
    client.send([{ type: 'status' }]);
    expect(await client.next('error')).toMatchObject({ code: 'not-greeted', message: expect.stringMatching(/hello/) });
    await client.closed;
  });

  test('that sends nothing', async () => {
    const client = await RawClient.open(`ws://127.0.0.1:${ports().client}`);
    expect(await client.next('error')).toMatchObject({ code: 'not-greeted' });
    await client.closed;
  });

  test('that sends a damaged frame', async () => {
    const client = await RawClient.open(`ws://127.0.0.1:${ports().client}`);
    const frame = codec.encodeClientFrame([hello]);
    frame[20] = (frame[20] ?? 0) ^ 1;
    client.sendBytes(frame);
    expect(await client.next('error')).toMatchObject({ code: 'bad-frame', message: expect.stringMatching(/damaged/) });
    await client.closed;
  });

  test('that sends an oversized frame', async () => {
    const client = await RawClient.open(`ws://127.0.0.1:${ports().client}`);
    client.send([hello]);
    await client.next('welcome');
    client.sendBytes(randomBytes(5_000_000));
    expect(await client.closed).toBe(1009);
  });
});

describe('the cluster refuses a replica', () => {
  /** Starts replica 2 with a changed configuration and a new directory, and waits for `text` in its log. */
  async function impostor(changes: Record<string, unknown>, text: RegExp): Promise<void> {
    const original = readFileSync(cluster.member(2).config, 'utf8');
    const values: Record<string, unknown> = JSON.parse(original);
    await cluster.signal(2, 'SIGTERM');
    try {
      const dataDir = `${cluster.directory}/impostor-${randomBytes(4).toString('hex')}`;
      writeFileSync(cluster.member(2).config, JSON.stringify({ ...values, dataDir, ...changes }));
      expect(await cliInProcess(['format', '--config', cluster.member(2).config])).toMatchObject({ code: 0 });
      cluster.start(2);
      const said = async (): Promise<true | undefined> => (text.test(cluster.logTail(2, 400)) ? true : undefined);
      await waitFor('the mistake to be logged', said, { timeoutMs: 30_000 }).catch((error: unknown) => {
        throw new Error(`${String(error)}; the log ends with: ${cluster.logTail(2)}`);
      });
      // The other two replicas keep serving.
      const db = await connect({ endpoints: cluster.endpoints.slice(0, 2) });
      await db.query({ tenantId: 0, table: '$tenants' });
      await db.close();
      // A node whose peers all have another `replicas` list has already stopped by itself.
      await cluster.signal(2, 'SIGKILL').catch((error: unknown) => {
        if (cluster.pid(2) !== undefined) throw error;
      });
    } finally {
      writeFileSync(cluster.member(2).config, original);
      if (cluster.pid(2) === undefined) cluster.start(2);
    }
    await cluster.converged();
  }

  test('of another cluster', async () => {
    await impostor(
      { clusterId: 'c'.repeat(32) },
      /wrong-cluster.*check clusterId and replicas|check clusterId and replicas/s,
    );
  }, 120_000);

  test('with a longer list of replicas', async () => {
    const values: { replicas: string[] } = JSON.parse(readFileSync(cluster.member(2).config, 'utf8'));
    const absent = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    await impostor({ replicas: [...values.replicas, ...absent] }, /vote.*give all nodes the same/s);
  }, 120_000);

  test('with a peer secret that its peers lack', async () => {
    await impostor({ peerSecret: 'one two three four five six' }, /peerSecret.*set the same peerSecret/s);
  }, 120_000);

  test('whose list has two peers swapped', async () => {
    const values: { replicas: string[] } = JSON.parse(readFileSync(cluster.member(2).config, 'utf8'));
    const [zero = '', one = '', two = ''] = values.replicas;
    await impostor({ replicas: [one, zero, two] }, /check the order of `replicas`/);
  }, 120_000);
});
