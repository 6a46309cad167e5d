import { visibleOutcomes } from '@kimberlite/adapter';
import { protocolVersion } from '@kimberlite/base';
import { startDatabase } from '@kimberlite/testing';
import { cutCommands, decodeOutcomes, isHaltedReply } from '@kimberlite/wire';
import { describe, expect, onTestFinished, test } from 'vitest';
import { defineFunctions, defineTable, mutation, query, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

const notes = defineTable('notes', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
const busy = (ms) => {
  for (const end = performance.now() + ms; performance.now() < end;);
};
const functions = defineFunctions({
  save: mutation(z.object({ text: z.string(), ms: z.number().default(0) }), ({ tx }, { text, ms }) => {
    busy(ms);
    tx.table(notes).get({ id: 1 });
    tx.table(notes).upsert({ id: 1, text });
  }),
  fill: mutation(z.int(), ({ tx }, id) => {
    tx.table(notes).insertMany(Array.from({ length: 90 }, (_, i) => ({ id: id + i, text: 'x'.repeat(10_000) })));
  }),
  read: query(z.any(), ({ tx }) => tx.table(notes).get({ id: 1 })?.text),
});

test('mutations, table writes and reads that are issued without awaiting keep their order', async () => {
  const db = await startDatabase({ functions });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'one' });
  const tenant = db.tenant(1);
  await tenant.migrate([notes]);
  const api = tenant.functions();
  const writes = [];
  const reads = [];
  for (let i = 0; i < 300; i++) {
    const text = String(i);
    writes.push(i % 7 === 3 ? tenant.table(notes).upsert({ id: 1, text }) : api.save({ text, ms: i % 40 ? 0.5 : 35 }));
    if (i % 100 === 50) writes.push(api.fill(1000 * i), api.fill(1000 * i + 500));
    if (i % 90 === 89) reads.push(api.read());
  }
  const positions = (await Promise.all(writes)).map(({ position }) => position);
  expect(positions).toEqual(positions.toSorted((a, b) => a - b));
  expect(await Promise.all([...reads, api.read()])).toEqual(['89', '179', '269', '299']);
});

describe('a chained call that conflicts', () => {
  const upsert = (id, text) => ({ type: 'Upsert', tenantId: 1, table: 'notes', row: { id, text } });

  /** Applies a request whose call has read a row that changed after its run. */
  function afterConflict(version, chain = (command) => [command]) {
    const primary = new Primary(functions, [notes]);
    primary.version = version;
    const commands = [
      upsert(2, 'before'),
      chain(call('save', { text: 'mine' })),
      upsert(3, 'after'),
      upsert(4, 'after'),
    ];
    const [request] = primary.expand([primary.request(commands)]);
    primary.send([upsert(1, 'theirs')]);
    const apply = (more = {}) =>
      primary.machine.apply(primary.state, {
        op: 9,
        timestamp: primary.timestamp,
        session: 1,
        version,
        ...request,
        ...more,
      });
    return { primary, request, apply };
  }
  const codes = (reply) => decodeOutcomes(reply).value.map(({ error }) => error?.scope ?? error?.code ?? 'ok');

  test('halts the rest of its request, in every form of the reply', () => {
    const { primary, apply } = afterConflict(protocolVersion);
    const { state, reply, storedReply } = apply();
    const { machine } = primary;
    const erased = machine.eraseReply(machine.initial(), storedReply);
    for (const form of [reply, machine.restoreReply(storedReply), visibleOutcomes({ role: 'call' }, reply)])
      expect([isHaltedReply(form), codes(form)]).toEqual([true, ['ok', 'Conflict', 'batch', 'batch']]);
    expect([storedReply, erased].map(machine.isHaltedReply)).toEqual([true, true]);
    primary.state = state;
    expect(primary.rows('notes').map(({ text }) => text)).toEqual(['theirs', 'before']);
  });

  test('halts a replay that ends inside the request too', () => {
    const { request, apply } = afterConflict(protocolVersion);
    expect(codes(apply({ body: cutCommands(request.body, 3) }).reply)).toEqual(['ok', 'Conflict', 'batch']);
  });

  test('runs nothing of a request that follows a halted one', () => {
    const { reply } = afterConflict(protocolVersion).apply({ isHalted: true });
    expect([isHaltedReply(reply), codes(reply)]).toEqual([true, ['batch', 'batch', 'batch', 'batch']]);
  });

  test.each([
    ['before protocol version 4', 3, undefined],
    ['if a released SDK has sent it', protocolVersion, (command) => command],
  ])('halts nothing %s', (_, version, chain) => {
    const { reply } = afterConflict(version, chain).apply();
    expect([isHaltedReply(reply), codes(reply)]).toEqual([false, ['ok', 'Conflict', 'ok', 'ok']]);
  });
});

test('a request that was sent after a halt runs in the same op as the abandoned ones', () => {
  const primary = new Primary(functions, [notes]);
  const request = (text, numbers) => ({ ...primary.request([[call('save', { text })]]), ...numbers });
  const requests = [
    request('abandoned', { number: 2, floor: 1, isHalted: true }),
    request('abandoned too', { number: 3, floor: 1 }),
    request('again', { number: 4, floor: 4 }),
  ];
  primary.commit(primary.expand(requests));
  expect([primary.runs.length, primary.rows('notes')]).toEqual([1, [{ id: 1, text: 'again' }]]);
});
