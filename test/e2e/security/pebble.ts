import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { cleanUp } from '../../support/cleanup.ts';
import { freePorts } from '../../support/ports.ts';
import { startProcess } from '../../support/process.ts';
import { findProgram } from '../../support/programs.ts';
import type { SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

export const pebble = findProgram({
  names: ['pebble'],
  variable: 'KIMBERLITE_PEBBLE',
  install: 'apt-get install pebble',
});

/** Uses TLS if the options have a `ca`. */
export async function get(options: https.RequestOptions) {
  const request = (options.ca ? https : http).get({ host: '127.0.0.1', agent: false, ...options });
  const [response] = await once(request, 'response');
  const fingerprint = response.socket.getPeerCertificate?.().fingerprint256;
  return { status: response.statusCode, headers: response.headers, fingerprint, body: await text(response) };
}

/** A DNS server that gives every name one IPv4 address. */
async function startDns(address: () => string): Promise<string> {
  const server = createSocket('udp4', (query, from) => {
    const reply = query.subarray(0, query.indexOf(0, 12) + 5);
    const isIpv4 = reply.readUInt16BE(reply.length - 4) === 1;
    reply.set([0x81, 0x80, 0, 1, 0, Number(isIpv4), 0, 0, 0, 0], 2);
    const record = isIpv4 ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...address().split('.').map(Number)] : [];
    server.send(Buffer.from([...reply, ...record]), from.port, from.address);
  });
  await once(server.bind(0, '127.0.0.1'), 'listening');
  cleanUp(() => void server.close());
  return `127.0.0.1:${server.address().port}`;
}

/** Starts an ACME server on loopback, with the certificate of node 0. It validates each challenge at `address()`. */
export async function startPebble(program: string, cluster: SecureCluster, httpPort: number, address: () => string) {
  const [port, managementPort] = await freePorts(2);
  const config = {
    listenAddress: `127.0.0.1:${port}`,
    managementListenAddress: `127.0.0.1:${managementPort}`,
    certificate: cluster.path('node-0.pem'),
    privateKey: cluster.path('node-0-key.pem'),
    httpPort,
  };
  cluster.write('pebble.json', JSON.stringify({ pebble: config }));
  const server = startProcess(
    program,
    ['-config', cluster.path('pebble.json'), '-dnsserver', await startDns(address)],
    {
      env: { PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0' },
    },
  );
  for (const each of [port, managementPort])
    await until('pebble listens', () => get({ port: each, ca: cluster.ca }).then(Boolean, () => false));
  const { body: root } = await get({ port: managementPort, ca: cluster.ca, path: '/roots/0' });
  const issued = () => server.out.split('Issued certificate').length - 1;
  return { directory: `https://127.0.0.1:${port}/dir`, root, issued };
}
