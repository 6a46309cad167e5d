import { expect, test } from 'vitest';
import {
  decode,
  encode,
  type JsonValue,
  recomputeStateHash,
  stateHash,
  validate,
  validateChangeFilter,
} from '../src/index.ts';
import { DeliveryKernel, increment, schedule } from './delivery-kernel.ts';

const publish = (topic: string, message: JsonValue) => ({ type: 'Publish', tenantId: 1, topic, message }) as const;
const send = (inbox: string, message: JsonValue) => ({ type: 'Send', tenantId: 1, inbox, message }) as const;

test('topics, inboxes and watches of rows each see only their own, also after a checkpoint', () => {
  const kernel = new DeliveryKernel();
  kernel.run(publish('a', { n: 1 }), publish('b', 2), send('a', 'é'));
  expect(kernel.effects[0]).toMatchObject({ type: 'SendMessage', inbox: 'a', message: '"é"' });
  kernel.run(publish('a', null));
  expect(kernel.effects[0]).toMatchObject({ type: 'BroadcastMessage', topic: 'changes/1' });
  const decoded = decode(encode(kernel.state));
  if (!decoded.ok) throw new Error(String(decoded.error));
  expect(stateHash(decoded.value)).toBe(recomputeStateHash(kernel.state));
  kernel.state = decoded.value;
  expect(kernel.messages({ topic: 'a' })).toEqual([{ n: 1 }, null]);
  expect(kernel.messages({ inbox: 'a' })).toEqual(['é']);
  expect(kernel.read({})).toMatchObject({ changes: [{ table: 'counters' }] });
});

test('a message commits with the rows of its transaction or timer, or not at all', () => {
  const kernel = new DeliveryKernel();
  const failing = { ...increment, key: { id: 9 } };
  kernel.run({ type: 'Transaction', tenantId: 1, commands: [publish('a', 1), failing] });
  expect(kernel.effects.map(({ type }) => type)).toEqual(['NotifyClient']);
  kernel.run({ type: 'Transaction', tenantId: 1, commands: [publish('a', 2), increment] });
  kernel.run(schedule('x', { afterMs: 1, commands: [publish('a', 3), failing] }));
  kernel.run(schedule('y', { afterMs: 1, commands: [publish('a', 4), increment] }));
  kernel.fire(1);
  expect([kernel.messages({ topic: 'a' }), kernel.count]).toEqual([[2, 4], 2]);
});

test('messages are bounded by the retention and the rate quota', () => {
  const kernel = new DeliveryKernel();
  kernel.run({ type: 'SetRetention', tenantId: 1, retainBytes: 200_000 });
  for (let i = 0; i < 20; i++) kernel.run(publish('a', 'x'.repeat(100_000)));
  expect(kernel.state.changeBytes).toBeLessThan(400_000);
  expect(kernel.read({ topic: 'a' }).type).toBe('gone');
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaCommandsPerSecond: 1 }, send('a', 1));
  expect(kernel.error(publish('a', 1))).toMatchObject({ code: 'QuotaExceeded', scope: 'rate' });
});

test('bad names, messages and filters are refused', () => {
  expect(validate(publish('x'.repeat(257), 1))).toMatchObject({ error: { path: 'topic' } });
  expect(validate({ ...send('a', 1), message: undefined })).toMatchObject({ error: { path: 'message' } });
  for (const filter of [
    { table: 't', topic: 'a' },
    { topic: 'a', inbox: 'a' },
    { inbox: '' },
    { table: '$messages' },
  ]) {
    expect(validateChangeFilter({ tenantId: 1, ...filter }).ok).toBe(false);
  }
});
