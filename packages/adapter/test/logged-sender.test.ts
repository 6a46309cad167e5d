import {
  commandsPerRequestMax,
  prepareBodyBytesMax,
  requestBodyBytesMax,
  sha256Hasher,
  tokenLengthMax,
  visitorAt,
} from '@kimberlite/base';
import { decodeBatch, encodeBatch } from '@kimberlite/vsr';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { decodeSender, encodeSender } from '../src/access/logged-sender.ts';
import { createKernelStateMachine } from '../src/index.ts';

const callerOf = (tables, subject = 'ada') => ({ role: 'write', tenantId: 1, tables, issuer: null, subject });
const parents = { tenantId: 1, table: 'parents' };
const children = { tenantId: 1, table: 'children' };
const addReference = {
  type: 'AlterTable',
  ...children,
  addReferences: { parent: { columns: ['id'], table: 'parents', onDelete: 'cascade' } },
};

/** A primary that admits requests, and a backup that has only their log. */
function replicas(version = 4) {
  const machines = [createKernelStateMachine(), createKernelStateMachine()];
  const [primary, backup] = machines;
  const states = machines.map((machine) => machine.initial());
  let op = 0;
  const admit = (caller, ...commands) => {
    const body = encodeCommands(commands);
    const request = { client: '1'.repeat(32), session: 1, number: 1, floor: 1, checksum: sha256Hasher(body), body };
    expect(primary.admit(body, request.checksum)).toMatchObject({ ok: true });
    if (caller) expect(primary.access.authorize(caller, { type: 'request', request }, states[0]).allowed).toBe(true);
    return { ...request, sender: primary.describeSender({ ...request, caller }, version) };
  };
  const commit = (request) => {
    const logged = { ...decodeBatch(encodeBatch([request])).value[0], op: ++op, timestamp: op, version };
    const decoder = backup.decoder();
    for (const chunk of backup.encode(states[1])) decoder.push(chunk);
    states[1] = decoder.finish().value;
    const [first, second] = machines.map((machine, i) => machine.apply(states[i], logged));
    states.splice(0, 2, first.state, second.state);
    expect([backup.stateHash(second.state), second.reply]).toEqual([primary.stateHash(first.state), first.reply]);
    return decodeOutcomes(primary.restoreReply(first.storedReply ?? first.reply)).value;
  };
  const run = (...request) => commit(admit(...request));
  run(undefined, { type: 'CreateTenant', tenantId: 1, name: 'one' });
  for (const table of [parents, children]) {
    run(undefined, { type: 'CreateTable', ...table, columns: { id: 'int' }, primaryKey: ['id'] });
    run(undefined, { type: 'Insert', ...table, row: { id: 1 } });
  }
  return { admit, commit, run };
}

const remove = { type: 'Delete', ...parents, key: { id: 1 } };
const related = { ...parents, with: { children: true } };

test.each([
  { ...remove, idempotencyId: 'key' },
  { type: 'DeleteWhere', ...parents, where: {} },
  { type: 'Upsert', ...parents, row: { id: 1 }, ttlMs: 1_000 },
  { type: 'Transaction', tenantId: 1, commands: [remove] },
  { type: 'Query', query: related },
])('$type cannot follow a reference that is added while it is in flight', (command) => {
  const { admit, commit, run } = replicas();
  const limited = admit(callerOf(['parents']), command, { type: 'Insert', ...parents, row: { id: 2 } });
  const covering = admit(callerOf(['parents', 'children']), command);
  run(undefined, addReference);
  expect(commit(limited)).toMatchObject([{ error: { code: 'PermissionDenied' } }, { ok: true }]);
  expect(run(undefined, { type: 'Query', query: children })[0].result.rows).toEqual([{ id: 1 }]);
  expect(commit(covering)).toMatchObject([{ ok: true, isReplay: false }]);
});

test('protocol version 3 applies a request as its release does', () => {
  const { admit, commit, run } = replicas(3);
  const limited = admit(callerOf(['parents']), remove);
  run(undefined, addReference);
  expect(commit(limited)).toMatchObject([{ ok: true }]);
});

test.each([1, 2])('a checkpoint keeps the owner of a rejection or a success (%i)', (id) => {
  const { run } = replicas();
  const probe = { type: 'Transaction', tenantId: 1, result: '1', fingerprint: 'f', idempotencyId: 'key' };
  const [first] = run(callerOf(['parents', '\ud800']), {
    ...probe,
    commands: [{ type: 'Insert', ...parents, row: { id } }],
  });
  expect(run(callerOf(['children']), probe)).toMatchObject([{ error: { code: 'DuplicateIdempotencyId' } }]);
  expect(run(callerOf(['parents']), probe)).toMatchObject([{ ok: id === 2, position: first.position }]);
});

test('the largest request fits into a prepare with the longest list, and an unlimited write has no sender', () => {
  const { admit } = replicas();
  const request = admit(callerOf(['parents', '\ufffd'.repeat(tokenLengthMax)]), remove);
  const batch = encodeBatch([{ ...request, body: new Uint8Array(requestBodyBytesMax) }]);
  expect(batch.length).toBeLessThanOrEqual(prepareBodyBytesMax);
  expect(decodeBatch(batch).value[0].sender).toHaveLength(request.sender.length);
  expect(decodeBatch(batch.subarray(0, -1)).ok).toBe(false);
  expect(admit(callerOf(null), remove).sender).toBeUndefined();
});

const keyed = (idempotencyId) => ({ type: 'Upsert', ...parents, row: { id: 1 }, idempotencyId });

test.each([5, 6])('from protocol version 6, a flood of keys leaves those of another subject (%i)', (version) => {
  const { admit, run } = replicas(version);
  run(undefined, { type: 'SetQuota', tenantId: 1, idempotencyWindow: 4 });
  run(callerOf(null), keyed('paid'));
  for (let i = 0; i < 6; i++) run(callerOf(null, 'bob'), keyed(`flood ${i}`));
  expect(run(callerOf(null), keyed('paid'))).toMatchObject([{ isReplay: version === 6 }]);
  expect(admit(callerOf(null), keyed('new')).sender !== undefined).toBe(version === 6);
  expect(admit(callerOf(null), remove).sender).toBeUndefined();
});

test('each call has the share of its own token, and visitors have one together', () => {
  const call = { type: 'Invoke', tenantId: 1, name: 'pay', input: '{}', idempotencyId: 'key' };
  const webhook = { ...callerOf(null, 'anonymous'), internalRole: 'visitor' };
  const callers = new Map([callerOf(null), callerOf(null, 'bob'), webhook, visitorAt('192.0.2.1')].entries());
  const { shares } = decodeSender(encodeSender({ caller: visitorAt('192.0.2.2'), callers }, Array(5).fill(call), 6));
  expect(shares.map((share) => shares.indexOf(share))).toEqual([0, 1, 2, 3, 3]);

  const caller = callerOf(['parents', '\ufffd'.repeat(tokenLengthMax)]);
  const largest = encodeSender({ caller, callers }, [remove, ...Array(commandsPerRequestMax - 1).fill(call)], 6);
  expect(largest.length).toBeLessThan(prepareBodyBytesMax - requestBodyBytesMax - 1_024);
});
