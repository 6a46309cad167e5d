import { clientId, op, replyBytesMax, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import type { CommandInput, KernelState } from '@kimberlite/kernel';
import { decodeOutcomes, encodeCommand, encodeCompactCommand, joinCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';
import { eraseReply, restoreReply } from '../src/state-machine/stored-reply.ts';
import { newerWrites } from '../../wire/test/newer-writes.ts';

const machine = createKernelStateMachine();

function apply(state: KernelState, commands: readonly object[], { version = 2, isPrimary = false } = {}) {
  const encode = (command: object) =>
    (version > 1 && encodeCompactCommand(command)) || encodeCommand(command as CommandInput);
  const body = joinCommands(commands.map(encode));
  const from = { client: clientId('1'.repeat(32)), session: sessionNumber(1), checksum: sha256Hasher(body) };
  if (isPrimary) expect(machine.admit(body, from.checksum)).toMatchObject({ ok: true });
  const when = { op: op(state.op + 1), timestamp: timestamp(state.op + 1) };
  const applied = machine.apply(state, { ...from, ...when, body, version });
  return { ...applied, stored: applied.storedReply ?? applied.reply };
}

/** Each command's result, or the message of its rejection. */
function resultsIn(reply: Uint8Array): readonly unknown[] {
  const outcomes = decodeOutcomes(reply);
  if (!outcomes.ok) throw new Error(outcomes.error.message);
  return outcomes.value.map((outcome) => (outcome.ok ? outcome.result : outcome.error.message));
}

const columns = { id: { type: 'int', generated: 'id' }, text: 'text?', data: 'bytes?', big: 'int?', doc: 'json?' };
const create = (tenantId: number) => [
  { type: 'CreateTenant', tenantId, name: 'name' },
  { type: 'CreateTable', tenantId, table: 't', columns, primaryKey: ['id'] },
];
const { state: ready } = apply(machine.initial(), [...create(1), ...create(2)]);
const at = { tenantId: 1, table: 't' };

test('a resent request and a repeated command get the same rows', () => {
  const row = { id: 1, text: '\ufeffé', data: Uint8Array.of(0, 255), big: 2n ** 62n, doc: { b: [1.5, null], a: {} } };
  const once = { type: 'Insert', ...at, row, returning: true, idempotencyId: 'x' };
  const { reply, stored } = apply(ready, [once, { type: 'DeleteWhere', ...at, where: {}, returning: true }, once]);
  expect(resultsIn(reply)).toEqual([{ row }, { count: 1, more: false, rows: [row] }, { row }]);
  expect(restoreReply(stored)).toEqual(reply);
});

test('a compact write returns the id that it generated', () => {
  const row = { text: 'a' };
  expect(resultsIn(apply(ready, [{ type: 'Upsert', ...at, row }]).reply)).toEqual([{ row: { id: 1 }, inserted: true }]);
  expect(resultsIn(apply(ready, [{ type: 'Insert', ...at, row }]).reply)).toEqual([{ row: { id: 1 } }]);
});

test('deleting a tenant erases its returned rows and no others', () => {
  const writes = (tenantId: number, text: string) => {
    const write = { tenantId, table: 't', returning: ['text'] };
    return [
      { type: 'Upsert', ...write, row: { text } },
      { type: 'Transaction', tenantId, commands: [{ type: 'DeleteWhere', ...write, where: {} }] },
    ];
  };
  const first = apply(ready, [...writes(1, 'secret'), ...writes(2, 'kept')]);
  const { state } = apply(first.state, [{ type: 'DeleteTenant', tenantId: 1 }, ...create(1)]);
  const erased = eraseReply(state, first.stored);
  expect(Buffer.from(erased).includes('secret')).toBe(false);
  expect(resultsIn(restoreReply(erased))).toEqual([
    { inserted: true, erased: true },
    { results: [{ count: 1, more: false, erased: true }] },
    ...resultsIn(first.reply).slice(2),
  ]);
  expect(eraseReply(state, erased)).toBe(erased);
  const second = apply(state, [{ type: 'DeleteTenant', tenantId: 2, ifExists: true }]);
  expect(second.deleted).toBe(true);
  expect(Buffer.from(eraseReply(second.state, erased)).includes('kept')).toBe(false);
  expect(apply(second.state, [{ type: 'DeleteTenant', tenantId: 2, ifExists: true }]).deleted).toBeUndefined();
});

test('a reply that is too large loses the answers of queries, not the rows of writes', () => {
  const text = 'x'.repeat(260_000);
  const insert = { type: 'Insert', ...at, row: { text } };
  const { state } = apply(apply(ready, [insert, insert]).state, [insert, insert]);
  const query = { type: 'Query', ...at };
  const { reply, stored } = apply(state, [query, query, { type: 'DeleteWhere', ...at, where: {}, returning: true }]);
  expect(Math.max(reply.length, stored.length)).toBeLessThanOrEqual(replyBytesMax);
  const cut = expect.stringContaining('exceed the reply limit');
  const rows = [1, 2, 3, 4].map((id) => ({ id, text }));
  expect(resultsIn(restoreReply(stored))).toMatchObject([cut, cut, { count: 4, rows }]);
});

// Release 7291178 produced these hashes from the same request.
test.each([true, false])('in version 1, a replica stores what release 7291178 stores (primary: %s)', (isPrimary) => {
  const { stored, state } = apply(machine.initial(), newerWrites, { version: 1, isPrimary });
  expect([sha256Hasher(stored), machine.stateHash(state)]).toEqual([
    '99096c191a927233a5494d2f51af27ce',
    'f088bdeb408a3bb7dc6bb2b748bd529c',
  ]);
});

test('in version 1, the reply to each newer write says to upgrade', () => {
  const { reply } = apply(machine.initial(), newerWrites, { version: 1, isPrimary: true });
  const refused = newerWrites.slice(2).map(() => expect.stringContaining('needs protocol version 2'));
  expect(resultsIn(reply)).toEqual([undefined, ...refused, undefined]);
});

test('returned JSON counts by its size in the reply', () => {
  // 160 kB as text, and 360 kB as floats.
  const insert = { type: 'Insert', ...at, row: { doc: new Array(40_000).fill(0.5) } };
  const { state } = apply(apply(ready, [insert, insert]).state, [insert, insert]);
  const { reply } = apply(state, [{ type: 'DeleteWhere', ...at, where: {}, returning: true }]);
  expect(resultsIn(reply)).toMatchObject([{ count: 2, more: true }]);
  expect(reply.length).toBeLessThan(replyBytesMax / 2);
});
