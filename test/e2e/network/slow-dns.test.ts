import { expect, it } from 'vitest';
import { bin } from '../../support/cli.ts';
import { startProcess } from '../../support/process.ts';
import { startNodes } from './nodes.ts';

const slowDns = ['--import', new URL('slow-dns.mjs', import.meta.url).href];
const sdk = new URL('../../../packages/client/dist/index.js', import.meta.url);

it('lookups of five seconds delay peers, the SDK and status, and are reported', async () => {
  const nodes = await startNodes({
    advertise: 'closed',
    launcher: [process.execPath, ...slowDns],
    peerHost: 'peer.test',
  });
  expect(nodes.processes[2]?.err).toMatch(/peer\.test.*slow DNS|slow DNS.*peer\.test/);
  await nodes.processes[0].kill();
  nodes.start(0);
  await nodes.ready();

  const endpoint = `ws://db.test:${nodes.base + 2}`;
  const script = `
    import { connect } from '${sdk}';
    const endpoints = ['${endpoint}'];
    connect({ endpoints, connectTimeoutMs: 500 }).catch((error) => console.log(error.message));
    const db = await connect({ endpoints });
    await db.createTenant({ tenantId: 1, name: 'one' });
    await db.close();
    console.log('written');`;
  const client = startProcess(process.execPath, [...slowDns, '--input-type=module', '-e', script]);
  const status = startProcess(process.execPath, [...slowDns, bin, 'status', '--json', '--endpoints', endpoint]);
  await client.prints('written');
  expect(client.out).toContain('the DNS lookup has not finished');
  expect(client.err).toContain('slow DNS: the lookup of db.test');
  await status.ended;
  expect(JSON.parse(status.out).replicas).toMatchObject(Array(3).fill({ reachable: true }));
});
