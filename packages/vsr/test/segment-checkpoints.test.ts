import { rootOfContent, sha256Hasher } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { ContentDecoder, encodeSegmentedContent } from '../src/checkpoint/content.ts';
import { holdState, keepAlive } from '../src/index.ts';
import { bytesOf } from './byte-machine.ts';
import { nameOf, PagedCluster } from './paged-cluster.ts';
import { lookUp, pagedMachine, type PagedState } from './paged-machine.ts';
import { alone, register, request } from './replica-alone.ts';

test('all replicas adopt the same checkpoint, and a restart reads only its root', () => {
  const cluster = new PagedCluster();
  cluster.send('a=1', 'b=1', 'checkpoint');
  cluster.send('c=1');
  const { backup } = cluster;
  const root = rootOfContent(backup.disk.checkpoints.read(backup.replica.durable.checkpoints[0], 0));
  expect(cluster.nodes.map(({ replica }) => replica.segments.base?.root)).toEqual([root, root, root]);
  backup.restart();
  cluster.run(100);
  expect([backup.reads, backup.replica.state.position]).toEqual([1, 4]);
  expect(cluster.query('a', backup)).toEqual(['a=1']);
});

test('content decodes from single bytes, and not with bytes after the sessions or without a source', () => {
  const cluster = new PagedCluster({ count: 1 });
  cluster.send('a=1', 'checkpoint');
  const { replica, disk } = cluster.primary;
  const bytes = disk.checkpoints.read(replica.durable.checkpoints[0], 0);
  const decoder = new ContentDecoder(pagedMachine, replica.segments.states);
  for (const byte of bytes) expect(decoder.push(Uint8Array.of(byte)).ok).toBe(true);
  const encoded = [...encodeSegmentedContent(decoder.finish().value, decoder.root)];
  expect(encoded.flatMap((piece) => [...piece])).toEqual([...bytes]);
  expect(decoder.push(Uint8Array.of(0)).ok).toBe(false);
  const sourceless = new ContentDecoder(pagedMachine);
  sourceless.push(bytes);
  expect(sourceless.finish().error).toMatch(/no source of segments/);
});

test('content that is cut at any byte is refused, and none that is changed throws', () => {
  const cluster = new PagedCluster({ count: 1 });
  cluster.send('a=1', 'checkpoint');
  const { replica, disk } = cluster.primary;
  const intact = disk.checkpoints.read(replica.durable.checkpoints[0], 0);
  const isAccepted = (bytes: Uint8Array): boolean => {
    const decoder = new ContentDecoder(pagedMachine, replica.segments.states);
    return decoder.push(bytes).ok && decoder.finish().ok;
  };
  const rootEnd = 20;
  expect(isAccepted(intact)).toBe(true);
  for (const [at, byte] of intact.entries()) {
    expect(isAccepted(intact.slice(0, at))).toBe(false);
    const accepted = [0x08, 0x80, 0xff].filter((mask) => isAccepted(intact.with(at, byte ^ mask)));
    if (at < rootEnd) expect(accepted).toEqual([]);
  }
});

test('a replica without a source of segments writes the whole state', () => {
  const node = alone(pagedMachine);
  node.send({ type: 'timer', timer: 'heartbeat' });
  const body = bytesOf('checkpoint');
  const requests = [{ ...request('a', register(node, 'a'), 1), body, checksum: sha256Hasher(body) }];
  node.send({ type: 'client-requests', requests });
  const { versions, durable, applied, segments } = node.replica;
  expect([versions.inForce >= 4, durable.checkpoint, segments.base]).toEqual([true, applied, null]);
});

test('a checkpoint is not adopted before it is kept', () => {
  const cluster = new PagedCluster();
  const { backup } = cluster;
  backup.stalls = 'write-to-log';
  cluster.send('a=1', 'checkpoint');
  expect([backup.has('a=1'), backup.replica.segments.base]).toEqual([true, null]);
  backup.stalls = null;
  cluster.run(50);
  expect(backup.replica.segments.base).toEqual(cluster.primary.replica.segments.base);
});

test.each([1, 3])('extra checkpoints free the segments of those that they replace, on %i replicas', (count) => {
  const cluster = new PagedCluster({ count });
  for (const body of ['a=1', 'a=2', 'a=3']) cluster.send(body, 'checkpoint');
  for (const node of cluster.nodes) expect([node.has('a=1'), node.has('a=2')]).toEqual([false, true]);
});

/** A cluster with a checkpoint at every op, whose query reads `a=1` once it is released. */
function withLongQuery(): { readonly cluster: PagedCluster; readonly release: () => void } {
  let isReleased = false;
  const startQuery = (state: PagedState, _body: Uint8Array, present) => ({
    group: 0,
    memoryBytes: 0,
    advance: () => (isReleased ? bytesOf(lookUp(state, 'a')) : (present.examined(2_000) ?? null)),
  });
  const cluster = new PagedCluster({ interval: 1, machine: () => ({ startQuery }) });
  cluster.send('a=1');
  cluster.query('a');
  for (let i = 2; i < 7; i++) cluster.send(`a=${i}`);
  return { cluster, release: () => void (isReleased = true) };
}

test('a running query keeps its segments, and only until it ends', () => {
  const { cluster, release } = withLongQuery();
  expect([cluster.primary.has('a=1'), cluster.backup.has('a=1')]).toEqual([true, false]);
  release();
  expect(cluster.run(200)).toEqual(['a=1']);
  expect(cluster.primary.has('a=1')).toBe(false);
});

test('so does a state that the host holds', () => {
  const cluster = new PagedCluster({ count: 1, interval: 1 });
  cluster.send('a=1');
  const release = holdState(cluster.primary.replica);
  for (let i = 2; i < 7; i++) cluster.send(`a=${i}`);
  expect(cluster.primary.has('a=1')).toBe(true);
  release();
  cluster.run(200);
  expect(cluster.primary.has('a=1')).toBe(false);
});

test('an erasure ends older queries, and a late reader does not fetch erased data back', () => {
  const { cluster } = withLongQuery();
  const { primary, backup } = cluster;
  const erased = primary.segments.get(nameOf('a=1'));
  expect([...cluster.send('erase'), ...cluster.run(1_000)]).toEqual(['', 'unavailable']);
  backup.segments.set(nameOf('a=1'), erased);
  primary.post({ type: 'segment-lost', name: nameOf('a=1') });
  cluster.run(200);
  expect([primary.has('a=1'), primary.fetched]).toEqual([false, []]);
});

test('changed bytes bring a checkpoint nearer, whatever the size of the state', () => {
  const cluster = new PagedCluster({ count: 1, machine: () => ({ sizeBytes: () => 2 ** 40 }) });
  const { replica } = cluster.primary;
  cluster.send('bulk');
  expect(replica.checkpoint).toBe(0);
  cluster.send('bulk');
  expect(replica.checkpoint).toBe(replica.applied);
});

test('a backup stops applying after three intervals that it cannot write, and then catches up', () => {
  const cluster = new PagedCluster();
  const { backup } = cluster;
  backup.stalls = 'write-checkpoint';
  for (let i = 0; i < 12; i++) cluster.send('bulk');
  expect(backup.replica.state.position).toBe(6);
  backup.stalls = null;
  cluster.run(200);
  expect(backup.replica.state.position).toBe(12);
});

test('a primary in that state hands over', () => {
  const cluster = new PagedCluster();
  const { primary } = cluster;
  primary.stalls = 'write-checkpoint';
  for (let i = 0; i < 8; i++) cluster.send('bulk');
  expect(primary.replica.state.position).toBe(6);
  cluster.run(2_500);
  expect(cluster.primary.id).not.toBe(primary.id);
});

test('writes continue while a large state is converted, up to half its size', () => {
  const cluster = new PagedCluster({ count: 1, machine: () => ({ sizeBytes: () => 2 ** 30 }) });
  cluster.primary.stalls = 'write-checkpoint';
  cluster.send('checkpoint');
  for (let i = 0; i < 20; i++) cluster.send('bulk');
  expect(cluster.primary.replica.state.position).toBe(1 + 16);
});

test.each([
  { sizeBytes: 2 ** 30, checkpoints: 1 },
  { sizeBytes: 2 ** 20, checkpoints: 0 },
])('the upgrade of $sizeBytes bytes takes $checkpoints checkpoints', ({ sizeBytes, checkpoints }) => {
  const node = alone({ ...pagedMachine, sizeBytes: () => sizeBytes });
  node.send({ type: 'timer', timer: 'heartbeat' });
  expect(node.replica.durable.checkpoints).toHaveLength(checkpoints);
});

test('a heartbeat from within a step follows the messages that the step has queued', () => {
  const { replica } = new PagedCluster().primary;
  const timer = { type: 'cancel-timer', timer: 'repair' };
  replica.out.push({ type: 'broadcast', to: [], message: { type: 'start-view' } }, timer);
  expect(keepAlive(replica).map(({ message }) => message.type)).toEqual(['start-view', 'heartbeat']);
  expect(replica.out).toEqual([timer]);
});

test('prepares are read ahead only while reads are slow, and slow reads end a step of queries', () => {
  const cluster = new PagedCluster();
  const { backup, primary } = cluster;
  cluster.send('a=1', 'b=1', 'checkpoint');
  backup.usPerRead = 3_000;
  cluster.send('a=2');
  expect([backup.announced, primary.announced]).toEqual([[nameOf('a=1')], []]);
  const query = { ...request('b', 0, 0), after: 0, level: { type: 'local' }, body: bytesOf('b') };
  backup.post({ type: 'client-queries', queries: Array.from({ length: 10 }, (_, i) => ({ ...query, query: i })) });
  expect(backup.replica.reading.answering.count).toBe(8);
  expect(cluster.run(20)).toHaveLength(10);
});
