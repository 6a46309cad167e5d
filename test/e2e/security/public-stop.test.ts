import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { defineFunctions, route } from '@kimberlite/functions';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { freePorts } from '../../support/ports.ts';
import { SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

/** Starts a node with a domain. Its CA is down, so the HTTPS port shows the cluster's own certificate. */
async function startSite(stopGraceMs: number) {
  const cluster = await SecureCluster.format(1);
  cleanUp(() => cluster.close());
  const [httpPort, httpsPort, acmePort] = await freePorts(3);
  cluster.functions = defineFunctions({ page: route('GET /page', () => new Response('hello')) });
  await cluster.restart(0, {
    domains: ['app.test'],
    http: `127.0.0.1:${httpPort}`,
    https: `127.0.0.1:${httpsPort}`,
    acmeDirectory: `https://127.0.0.1:${acmePort}/dir`,
    stopGraceMs: String(stopGraceMs),
  });
  await (await cluster.connect()).createTenant({ tenantId: 1, name: 'app' });
  const token = await cluster.token({ tenantId: 1 });
  const dial = async () => {
    const socket = connect(httpsPort, '127.0.0.1');
    cleanUp(() => void socket.destroy());
    await once(socket, 'connect');
    return socket;
  };
  const isRefused = () =>
    dial().then(
      (socket) => !socket.destroy(),
      ({ code }) => code === 'ECONNREFUSED',
    );
  return {
    dial,
    secure: (socket: Socket) => connectTls({ socket, host: '127.0.0.1', ca: readFileSync(cluster.path('ca.pem')) }),
    request: `GET /page HTTP/1.1\r\nHost: app.test\r\nAuthorization: Bearer ${token}\r\n\r\n`,
    /** Resolves once the HTTPS port is closed. */
    beginStop: async () => {
      const stopped = cluster.nodes[0].stop();
      await until('the HTTPS port is closed', isRefused);
      return { stopped };
    },
  };
}

test('a stopping node serves the browsers that have connected, and ends their connections', async () => {
  const { dial, secure, request, beginStop } = await startSite(60_000);
  const keptAlive = secure(await dial());
  keptAlive.write(request);
  let first = '';
  const collect = (chunk: Buffer) => (first += chunk);
  keptAlive.on('data', collect);
  await until('the first response has arrived', () => /hello(\r\n0\r\n\r\n)?$/.test(first));
  keptAlive.off('data', collect).pause();
  expect(first).toMatch(/connection: keep-alive/i);

  const beforeRequest = secure(await dial());
  await once(beforeRequest, 'secureConnect');
  const beforeHandshake = await dial();
  const { stopped } = await beginStop();
  for (const socket of [secure(beforeHandshake), beforeRequest, keptAlive]) {
    socket.write(request);
    const response = await text(socket);
    expect(response).toMatch(/^HTTP\/1.1 200 .*hello/s);
    expect(response).toMatch(/connection: close/i);
  }
  await stopped;
});

test('a browser that sends nothing does not prevent a stop', async () => {
  const { dial, beginStop } = await startSite(1000);
  const closed = once((await dial()).resume(), 'close');
  const { stopped } = await beginStop();
  await stopped;
  expect(await closed).toEqual([false]);
});
