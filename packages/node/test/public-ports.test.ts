import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { freePorts } from '../../../test/support/ports.ts';
import { createServerCodec } from '../../wire/src/client/server-codec.ts';
import { explainProblems } from '../src/config/config-problem.ts';
import { checkConfig } from '../src/config/config.ts';
import { PublicPorts, redirectTarget } from '../src/https/public-ports.ts';
import { publicEndpointOf } from '../src/network/client/source.ts';

const domains = ['app.test', 'www.app.test'];

it.each([
  ['WWW.app.test.', '/a?b=c', 'https://www.app.test/a?b=c'],
  ['www.app.test.:8080', '/', 'https://www.app.test:8443/'],
  ['other.test', '//other.test', 'https://app.test//other.test'],
  ['[::1]:80', 'http://other.test/', 'https://app.test/'],
  ['', '@other.test', 'https://app.test/'],
])('redirects %s %s to %s', (host, path, target) => {
  expect(redirectTarget(host, path, domains, 8443)).toBe(target);
});

it('redirects only to its own domains', () => {
  const isOwn = (host: string, path: string) =>
    domains.includes(new URL(redirectTarget(host, path, domains, 443)).host);
  fc.assert(fc.property(fc.oneof(fc.string(), fc.domain()), fc.oneof(fc.string(), fc.webPath()), isOwn), { seed: 1 });
});

it('repeats the name that a client has dialled, unless status rows would then overflow a frame', () => {
  expect(publicEndpointOf('App.test:443')).toBe('wss://app.test');
  const endpoint = publicEndpointOf(`${'a'.repeat(16_000)}.localhost`) ?? null;
  const row = { members: [0, 1, 2, 3, 4].map((replica) => ({ replica, endpoint, adminUrl: null })) };
  expect(() => createServerCodec().encodeServerFrames(Array(256).fill({ type: 'status', row }))).not.toThrow();
});

it('refuses browsers until the node is ready, so that they try another address', async () => {
  const [https, http] = (await freePorts(2)).map((port) => ({ host: '127.0.0.1', port }));
  let isReady = false;
  const ports = new PublicPorts({
    addresses: { https, http },
    budget: { guard: () => {} },
    accept: (socket) => socket.destroy(),
    isReady: () => isReady,
  });
  onTestFinished(() => ports.close());
  const dial = () =>
    once(connect(https).resume(), 'close').then(
      () => 'open',
      ({ code }) => code,
    );
  await ports.listen();
  expect(await dial()).toBe('ECONNREFUSED');
  isReady = true;
  await expect.poll(dial).toBe('open');
});

it('accepts the connections that the system has completed, before it closes the port', async () => {
  const [https, http] = (await freePorts(2)).map((port) => ({ host: '127.0.0.1', port }));
  const ports = new PublicPorts({
    addresses: { https, http },
    budget: { guard: () => {} },
    accept: (socket) => socket.end('served'),
    isReady: () => true,
  });
  onTestFinished(() => ports.close());
  await ports.listen();
  // A stall of this process must not use up the port's time.
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const answers = Array.from({ length: 20 }, () => text(connect(https)).catch(({ code }) => code));
  await ports.drain(60_000);
  expect(await Promise.all(answers)).toEqual(Array(20).fill('served'));
  await expect(text(connect(https))).rejects.toMatchObject({ code: 'ECONNREFUSED' });
});

const node = { clusterId: '1'.repeat(32), replica: '0', dataDir: '/data', replicas: ['127.0.0.1:7011'], domains };
const secure = { ...node, tlsCert: '/c', tlsKey: '/k', tlsCa: '/ca', authKeys: '/keys' };

it('takes names as users write them', () => {
  const checked = checkConfig({ ...secure, domains: ['App.Test.', 'bücher.test'] });
  expect(checked.ok && checked.value.config.domains).toEqual(['app.test', 'xn--bcher-kva.test']);
});

it.each([
  ['needs TLS and required tokens', node],
  ['needs TLS and required tokens', { ...secure, authMode: 'allow' }],
  ['`client` already uses', { ...secure, client: '0.0.0.0:443' }],
  ['is a wildcard', { ...secure, domains: ['*.app.test'] }],
  ...['https://app.test', 'app.test/a', 'app.test:443', '10.0.0.1', 'a..test', ''].map(
    (name) => ['is not a domain name', { ...secure, domains: [name] }] as const,
  ),
])('refuses a configuration: %s', (problem, values) => {
  const checked = checkConfig(values);
  expect(checked.ok || explainProblems(checked.error)).toContain(problem);
});
