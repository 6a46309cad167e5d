import { connect } from '@kimberlite/client';
import { action, defineFunctions, z } from '@kimberlite/functions';
import { startDatabase } from '@kimberlite/testing';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../support/ports.ts';
import { startProxy } from '../../support/proxy.ts';

test('an awaited action runs once although its first connections fail', async () => {
  let runs = 0;
  const db = await startDatabase({ functions: defineFunctions({ count: action(z.any(), () => ++runs) }) });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'shop' });

  let refusals = 0;
  const [nodePort, closedPort] = [Number(new URL(db.endpoint).port), await freePort()];
  const proxy = await startProxy({ to: () => (refusals-- > 0 ? closedPort : nodePort) });
  onTestFinished(proxy.close);
  const client = await connect({ endpoints: [`ws://127.0.0.1:${proxy.address.port}`] });
  onTestFinished(() => client.close());

  // The session stays connected, so only the action dials.
  refusals = 2;
  expect(await client.tenant(1).functions().count()).toMatchObject({ ok: true, result: 1 });
  expect([refusals, runs]).toEqual([-1, 1]);
});
