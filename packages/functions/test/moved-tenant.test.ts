import { sessionWindowMax } from '@kimberlite/base';
import { moveStatus } from '@kimberlite/kernel';
import { decodeOutcomes, decodeQueryAnswer, encodeChangeFilter, encodeQueryCall } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { moveDigest } from '../../kernel/src/move/move-digest.ts';
import { answerGet } from '../../adapter/src/state-machine/answer-get.ts';
import { mutation, query, z } from '../src/index.ts';
import { Cluster, put } from './live-cluster.ts';
import { call, Primary } from './primary.ts';

const step = (step, more = {}) => ({ type: 'MoveTenant', tenantId: 1, move: '1'.repeat(32), step, ...more });
const begin = step('begin', { cluster: 'b'.repeat(32), endpoints: ['ws://b'] });
const release = (state) => step('release', { copy: 1, digest: moveDigest(state, 1) });
const stateOf = ({ hosts }) => hosts.host().replica.state;

const repliesOf = ({ hosts }, connection) =>
  hosts.sent
    .get(connection)
    .flatMap(({ reply }) => (reply?.body ? decodeOutcomes(reply.body).value : []))
    .map(({ error }) => error?.code ?? 'ok');

test.each([
  ['its time', (cluster) => cluster.hosts.run(900), 'ok'],
  ['a cancel', (cluster) => cluster.write(step('cancel')), 'ok'],
  ['the release', (cluster) => cluster.write(release(stateOf(cluster))), 'TenantMoved'],
])("a fence queues only its tenant's writers, until %s", (_, end, outcome) => {
  const cluster = new Cluster();
  const [own, mixed, other] = [5, 6, 7].map((connection) => cluster.hosts.addClient(connection));
  const replies = () => [5, 6, 7].map((connection) => repliesOf(cluster, connection));
  cluster.write(begin, step('fence', { forMs: 1_000 }));
  own([put('ada', 1)]);
  own([put('ada', 1, 2)]);
  mixed([put('bo', 1, 2), put('bo', 1)]);
  other([put('cy', 1, 2)]);
  cluster.hosts.run(100);
  expect(replies()).toEqual([[], [], ['ok']]);
  end(cluster);
  expect(replies()).toEqual([[outcome, 'ok'], ['ok', outcome], ['ok']]);
});

test('revocations wait for a fence, so that they cannot outdate the copy', () => {
  const cluster = new Cluster();
  const revoke = cluster.hosts.addClient(5);
  const repliesAfter = (subject) => {
    revoke([{ type: 'RevokeTokens', subject }]);
    cluster.hosts.run(100);
    return repliesOf(cluster, 5);
  };
  cluster.write(begin);
  expect(repliesAfter('ada')).toEqual(['ok']);
  cluster.write(step('fence', { forMs: 1_000 }));
  const copied = release(stateOf(cluster));
  expect(repliesAfter('bo')).toEqual(['ok']);
  cluster.write(copied);
  cluster.hosts.run(100);
  expect([moveStatus(stateOf(cluster), 1).phase, repliesOf(cluster, 5)]).toEqual(['released', ['ok', 'ok']]);
});

test('overlapping fences hold a revocation no longer than one does, and the next fence still holds later ones', () => {
  const cluster = new Cluster();
  const [revoke, mover] = [5, 6].map((connection) => cluster.hosts.addClient(connection));
  const replies = () => [5, 6].map((connection) => repliesOf(cluster, connection).length);
  cluster.write(begin, { ...begin, tenantId: 2 }, step('fence', { forMs: 1_000 }));
  revoke([{ type: 'RevokeTokens', subject: 'ada' }]);
  cluster.hosts.run(500);
  mover([step('fence', { tenantId: 2, forMs: 5_000 })]);
  cluster.hosts.run(600);
  expect(replies()).toEqual([1, 1]);
  const digest = moveDigest(stateOf(cluster), 2);
  revoke([{ type: 'RevokeTokens', subject: 'bo' }]);
  cluster.hosts.run(100);
  expect(replies()).toEqual([1, 1]);
  mover([step('release', { tenantId: 2, copy: 1, digest })]);
  cluster.hosts.run(100);
  expect([moveStatus(stateOf(cluster), 2).phase, ...replies()]).toEqual(['released', 2, 2]);
});

test("the disk guard counts a move's journal, so that a cancel frees space", () => {
  const cluster = new Cluster();
  const storedBytes = () => cluster.hosts.host().replica.segments.states.storedBytes(stateOf(cluster));
  cluster.write(begin, ...Array.from({ length: 100 }, (_, i) => put('x'.repeat(500), i)));
  const before = storedBytes();
  cluster.write(step('cancel'));
  expect(before - storedBytes()).toBeGreaterThan(100 * 500);
});

const revocation = { type: 'RevokeTokens', subject: 'ada' };

test.each([
  [
    'held revocations and a busy tenant',
    [1],
    [
      [revocation, 4],
      [put('ada', 1, 2), 5],
    ],
  ],
  [
    'the held writes of many tenants',
    [1, 2, 3, 4, 5],
    [1, 2, 3, 4, 5].map((id) => [put('ada', 1, id), id === 1 ? 7 : 3]),
  ],
])('%s leave space in the queue for a release', (_, fenced, floods) => {
  const cluster = new Cluster();
  let connection = 10;
  const senders = floods.flatMap(([command, clients]) =>
    Array.from({ length: clients }, () => [cluster.hosts.addClient(connection++), command]),
  );
  cluster.write(
    ...[3, 4, 5].map((tenantId) => ({ type: 'CreateTenant', tenantId, name: `t${tenantId}` })),
    ...fenced.flatMap((tenantId) => [{ ...begin, tenantId }, step('fence', { tenantId, forMs: 5_000 })]),
  );
  for (const [send, command] of senders) for (let n = 0; n < sessionWindowMax; n++) send([command]);
  cluster.write(release(stateOf(cluster)));
  expect(moveStatus(stateOf(cluster), 1).phase).toBe('released');
});

test.each([
  [4, 'moved'],
  [3, 'invalid'],
])('the release ends every watch of a version %i client at once, without progress', (version, reason) => {
  const cluster = new Cluster();
  const [user, other] = [1, 2].map((tenantId) =>
    cluster.user('ada', { role: 'read', version, tenantId, replica: tenantId }),
  );
  const watch = (watch, source, more = {}) =>
    user.post({
      type: 'watch',
      watch,
      after: 0,
      credit: 16,
      body: encodeChangeFilter({ tenantId: 1, table: null, ...source }),
      ...more,
    });
  other.follow();
  user.follow({ watch: 1 });
  user.follow({ watch: 2, after: 1e15 });
  watch(3, { topic: 'news' });
  watch(4, {}, { credit: 1 });
  for (let i = 5; i < 300; i++) {
    if (version > 3 && i % 2 === 1) user.join(i, {});
    else watch(i, { table: 'vault' });
  }
  cluster.write(begin, put('ada', 10));
  cluster.hosts.run(2_000);
  user.messages.length = 0;
  cluster.write(release(stateOf(cluster)), put('ada', 20, 2));
  watch(300, {});
  cluster.hosts.run(10);
  const ended = { type: 'watch-ended', reason, message: expect.stringContaining('connect to ws://b') };
  expect(user.messages).toMatchObject(Array(300).fill(ended));
  expect(other.results()).toEqual([0, 2]);
});

test("a read does not wait for the new cluster's position", () => {
  const cluster = new Cluster();
  const user = cluster.user('ada');
  cluster.write(begin);
  cluster.write(release(stateOf(cluster)));
  const body = encodeQueryCall({ tenantId: 1, name: null, input: '' });
  user.post({
    type: 'query',
    query: { session: 0, query: 1, after: 0, level: { type: 'at-least', position: 1e15 }, body },
  });
  cluster.hosts.run(10);
  expect(decodeQueryAnswer(user.messages[0].reply.body).value.error.code).toBe('TenantMoved');
});

test('no handler runs for a tenant that has left, and no mutation for a frozen one', () => {
  let runs = 0;
  const table = { name: 't', columns: { id: 'int' }, primaryKey: ['id'], indexes: {} };
  const node = new Primary({ write: mutation(z.any(), () => ++runs), read: query(z.any(), () => ++runs) }, [table]);
  const calls = [call('write', 0, { idempotencyId: 'k' }), call('write', 0), call('missing')];
  const codes = (...before) =>
    node
      .send([...before, ...calls])
      .slice(before.length)
      .map((each) => each.code ?? each);
  const get = () => answerGet(node.state, { tenantId: 1, table: 't', key: { id: 1 } });
  node.send([calls[0], begin]);
  expect(codes({ type: 'FreezeTenant', tenantId: 1, frozen: true })).toEqual([1, 'TenantFrozen', 'TenantFrozen']);
  expect([node.ask('read'), get()]).toEqual([2, expect.any(Uint8Array)]);
  node.send([{ type: 'FreezeTenant', tenantId: 1, frozen: false }]);
  for (const next of [release(node.state), step('finish')]) {
    node.send([next]);
    expect([...codes(), node.ask('read').code, node.ask(null).code]).toEqual(Array(5).fill('TenantMoved'));
    expect(get()).toBeNull();
  }
  expect([runs, moveStatus(node.state, 1).phase]).toEqual([2, 'moved']);
});

test('finishing a move counts as a deletion, so that a compaction erases the tenant', () => {
  const node = new Primary({}, []);
  node.send([begin]);
  expect(node.machine.refounded(node.state, 'c'.repeat(32)).tenants.ascend().value.isFrozen).toBe(true);
  node.send([release(node.state)]);
  const request = { ...node.request([step('finish')]), op: 9, timestamp: node.timestamp, version: node.version };
  expect(node.machine.apply(node.state, request).deleted).toBe(true);
});
