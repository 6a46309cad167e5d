import { type Checksum, segmentBytesMax, SegmentUnavailable } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { type ChangeLog, chunksOf } from '../src/history/change-log.ts';
import { loadersOf } from '../src/history/history-segments.ts';
import {
  type ChangePlace,
  changesOf,
  type CommandInput,
  decode,
  encode,
  type KernelState,
  type RowView,
  sliceChanges,
  stateHash,
} from '../src/index.ts';
import { sliceMissesMax } from '../src/query/plan/effort.ts';
import { readLinked, storeLinked } from '../src/storage/segments/linked-value.ts';
import { audit, drain, hasher, StoredReplica, valueOf } from './catalog/stored-replica.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const logOf = ({ changes }: KernelState): ChangeLog => changes.ascend().value;
const put = (id: number, bytes: number) =>
  ({ type: 'Upsert', tenantId: 1, table: 'notes', row: { id, text: 'x'.repeat(bytes) } }) as const;
const publish = (topic: number): CommandInput => ({ type: 'Publish', tenantId: 1, topic: `t${topic}`, message: 1 });
const retain = (retainBytes: number): CommandInput => ({ type: 'SetRetention', tenantId: 1, retainBytes });

class StoredKernel extends ConstrainedKernel {
  override version = 4;
  readonly replica: StoredReplica;

  constructor(cacheBytes = 0) {
    super();
    this.create('notes', { text: 'text' });
    this.replica = new StoredReplica(this.state, cacheBytes);
  }

  save(how: 'checkpoint' | 'restart'): Checksum {
    this.replica.state = this.state;
    const root = this.replica[how]();
    this.state = this.replica.state;
    return root;
  }

  /** The segments of its stored blocks, oldest first. */
  blocks(): readonly (Checksum | undefined)[] {
    const loader = loadersOf(this.replica.cache).blocks;
    return [...chunksOf(logOf(this.state))].flatMap(({ blocks }) =>
      blocks.map(({ content }) => content.nameIn(loader)),
    );
  }
}

test.each([0, 2 ** 26])('segments depend only on the content, with a cache of %i bytes', (cacheBytes) => {
  const [stored, plain] = [new StoredKernel(cacheBytes), new StoredKernel()];
  const missing = { type: 'Update', table: 'notes', key: { id: -1 }, set: { text: '' } } as const;
  const heights = new Set<number | undefined>();
  for (let round = 0; round < 60; round++) {
    for (const kernel of [stored, plain]) {
      kernel.run(retain(250_000), put(1, 10 + round), publish(round % 7), put(2, round % 5 === 0 ? 3_000 : 33_000));
      kernel.error({ type: 'Transaction', tenantId: 1, commands: [put(3, 20_000), missing] });
      kernel.run(put(4, round % 2 === 0 ? 33_000 : 1));
    }
    const root = stored.save(round % 3 === 0 ? 'restart' : 'checkpoint');
    heights.add(logOf(stored.state).full?.height);
    expect(stateHash(stored.state)).toBe(stateHash(plain.state));
    expect(root).toBe(new StoredReplica(valueOf(decode(encode(plain.state)))).write().root);
  }
  expect([...heights]).toEqual(expect.arrayContaining([1, 2]));
  expect(stored.replica.verify().ok).toBe(true);
});

test('history is written once, and neither a start, an audit nor trimming reads its blocks', () => {
  const kernel = new StoredKernel();
  const { replica } = kernel;
  for (let id = 0; id < 200; id++) kernel.run(put(id, 4_000), publish(id));
  kernel.save('checkpoint');
  expect(logOf(kernel.state).open.block.bytes).toHaveLength(0);
  const full = new Set(kernel.blocks().slice(0, -1));
  kernel.run(put(0, 1));
  kernel.save('restart');
  expect(replica.written.filter((name) => full.has(name))).toEqual([]);
  expect(audit(kernel.state)).toEqual({ type: 'whole' });
  kernel.run(retain(0));
  expect(logOf(kernel.state).full).toBeNull();
  expect(replica.reads.filter((name) => full.has(name))).toEqual([]);
});

test('a reader passes through a large cold position in short slices, and can keep the changes', () => {
  const kernel = new StoredKernel();
  const { replica } = kernel;
  kernel.fill('notes', 600, () => ({ text: 'x'.repeat(1_000) }));
  kernel.save('restart');
  const rows: (RowView | null)[] = [];
  for (let place: ChangePlace = { through: 0, taken: 0 }; place.through < kernel.state.position;) {
    replica.reads = [];
    const slice = sliceChanges(kernel.state, 1, place);
    if (slice.type === 'gone') throw new Error('the changes are gone');
    expect(replica.reads.length).toBeLessThan(2 * sliceMissesMax);
    rows.push(...slice.changes.map(({ after }) => after));
    place = slice.next;
    replica.cache.trim();
  }
  expect(rows.map((row) => row?.cell(0))).toEqual(Array.from({ length: 600 }, (_, i) => i + 1));
});

test.each([-4, 20])('a change whose row is damaged in memory at offset %i is not stored', (offset) => {
  const kernel = new StoredKernel();
  kernel.run(put(1, 100), publish(1));
  const { memory, from } = [...changesOf(logOf(kernel.state))].map(({ after }) => after)[0] as RowView;
  memory.data.setUint8(from + offset, 0x55);
  expect(kernel.replica.write(kernel.state).damage).toMatch(/tenant 1/);
});

test('a value and its links can exceed a segment', () => {
  const names = Array.from({ length: 20_000 }, (_, i) => String(i).padStart(32, '0') as Checksum);
  const linked = { value: 'x'.repeat(segmentBytesMax), branches: names.slice(0, 9_000), leaves: names };
  const replica = new StoredReplica();
  const first = drain(storeLinked(linked, hasher), (segment) => {
    if (segment !== null && segment.bytes.length <= segmentBytesMax) replica.segments.set(segment.name, segment.bytes);
  });
  expect(readLinked(first, (name) => replica.read(name))).toEqual(linked);
});

test('a linked value that is cut or changed at any byte is read or counts as lost', () => {
  const other = '1'.repeat(32) as Checksum;
  let intact: Uint8Array = new Uint8Array();
  const linked = { value: ['text', 2 ** 40, [null]], branches: [other], leaves: [other] };
  const first = drain(storeLinked(linked, hasher), (segment) => void (intact = segment?.bytes ?? intact));
  const read = (bytes: Uint8Array): unknown => {
    try {
      return readLinked(first, (name) => (name === first ? bytes : new Uint8Array()));
    } catch (error) {
      if (error instanceof SegmentUnavailable) return error.reason;
      throw error;
    }
  };
  expect(read(intact)).toEqual(linked);
  for (const [at, byte] of intact.entries()) {
    expect(read(intact.slice(0, at))).toBe('lost');
    for (const mask of [0x01, 0x80, 0xff]) expect(() => read(intact.with(at, byte ^ mask))).not.toThrow();
  }
});
