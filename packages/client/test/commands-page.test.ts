import { readFileSync } from 'node:fs';
import { commandTypes } from '@kimberlite/kernel';
import { expect, it } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { connect } from '../src/index.ts';
import { OneNodeServer } from './one-node-server.ts';

const page = readFileSync(new URL('../../../docs/reference/commands.md', import.meta.url), 'utf8');
const examples = [...page.matchAll(/```json\n(.*?)```/gs)]
  .flatMap(([, block = '']) => block.trim().split('\n'))
  .map((line) => JSON.parse(line) as { readonly type?: string });

it('every example of the commands reference succeeds, in page order', async () => {
  const server = await OneNodeServer.start(await freePort());
  const db = await connect({ endpoints: [server.endpoint] });
  for (const example of examples) {
    const done = example.type === undefined ? db.query(example as never) : db.exec(example as never);
    await expect(done, JSON.stringify(example)).resolves.toHaveProperty('position');
  }
  await db.close();
  await server.stop();
});

it('the reference has every command', () => {
  const shown = new Set(examples.map(({ type }) => type));
  expect(commandTypes.filter((type) => !shown.has(type))).toEqual([]);
});
