import { startDatabase } from 'kimberlite/testing';
import { expect, onTestFinished, test } from 'vitest';
import app, { tables } from './app.js';

test('every vote counts', { timeout: 30_000 }, async () => {
  const db = await startDatabase({ functions: app });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'test' });
  await db.tenant(1).migrate(tables);
  const api = db.tenant(1).functions<typeof app>();

  await api.suggest({ text: 'More tea' });
  await Promise.all([api.vote({ id: 1 }), api.vote({ id: 1 })]);
  expect((await api.ideas({ page: { size: 10 } })).rows).toEqual([{ id: 1, text: 'More tea', votes: 2 }]);
  expect(await api.vote({ id: 2 })).toMatchObject({ ok: false, error: 'NoSuchIdea' });
});
