import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { RunningUser } from '../src/application/child/user.ts';

test("a user's requests stay in the drill's tenant", async () => {
  const node = createServer(({ url }, response) => response.end(url));
  await once(node.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void node.close());
  const target = { tenantId: 7, endpoints: [`ws://127.0.0.1:${node.address().port}`], headers: {} };
  const drill = { ask: async () => target, record() {}, now: () => 0 };
  const { handle } = new RunningUser({ drill, seed: 1, authPath: '/api/auth', known: new Set() }, 0);
  const sent = async (path: string): Promise<string> => (await handle.fetch(path)).text();

  expect(await sent('/v1/call/vote')).toBe('/v1/call/vote?tenantId=7');
  expect(await sent('/v1/call/vote?timeoutMs=9')).toBe('/v1/call/vote?timeoutMs=9&tenantId=7');
  for (const path of ['/orders?q=a%20b', '/v1/call/vote?tenantId=7', '/orders?tenantId=acme'])
    expect(await sent(path)).toBe(path);
  for (const path of ['/orders?tenantId=1', '/v1/call/vote?tenantId=1', '/v1/exec', '/v1/query'])
    await expect(sent(path)).rejects.toThrow("outside the drill's tenant");
});
