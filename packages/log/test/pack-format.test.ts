import { concatBytes, FixedWriter, randomInt, randomPick, type Result, seedRandom } from '@kimberlite/base';
import { listPack, type LogError, openPackReader, packFile, type SegmentReader } from '@kimberlite/log';
import { expect, it } from 'vitest';
import { encodePackIndex, packFrameBytes } from '../src/format/pack-file.ts';
import { type VerifiedPacks, verifyPacks } from '../src/integrity/verify-packs.ts';
import { runJob } from '../src/packs/jobs.ts';
import { Pack } from '../src/packs/pack.ts';
import { SegmentTable } from '../src/packs/segment-table.ts';
import { bench, hasher, identity, present, unwrap } from './harness.ts';
import { PackBench, range, tree, unreadable } from './pack-harness.ts';

const state = tree(range(3), 10);
const written = new PackBench();
written.store(state.segments);
const intact = present(written.b.disk.contentsOf(packFile(1)));
const listed = present(listPack(intact, hasher));

function inspect(bytes: Uint8Array) {
  const { disk, clockwork } = bench(1, {}, new Map([[packFile(1), bytes]]));
  const reader = unwrap(
    clockwork.await<Result<SegmentReader, LogError>>((done) => openPackReader({ disk, hasher }, done)),
  );
  const { problems } = unwrap(
    clockwork.await<Result<VerifiedPacks, LogError>>((done) => runJob(verifyPacks(disk, identity, []), done)),
  );
  const lost = unreadable(reader, state);
  for (const name of lost) expect(reader.readNow(name)).toBeNull();
  return { lost, problems: problems.length };
}

it('notices a change or a cut at every byte, and loses only the segments that it hits', () => {
  const lostIf = (isHit: (start: number, end: number) => boolean) => ({
    lost: listed.filter(({ offset, lengthBytes }) => isHit(offset, offset + lengthBytes)).map(({ name }) => name),
    problems: 1,
  });
  for (const [at, byte] of intact.entries()) {
    const changed = intact.with(at, byte ^ (1 << (at % 8)));
    expect(inspect(changed)).toEqual(lostIf((start, end) => at >= start && at < end));
    expect(inspect(changed.slice(0, -1))).toEqual(lostIf((start, end) => at >= start - packFrameBytes && at < end));
    expect(inspect(intact.slice(0, at))).toEqual(lostIf((_, end) => at < end));
  }
});

it('returns no wrong bytes from a spliced pack whose checksum is valid', () => {
  const random = seedRandom(1);
  const position = () => randomInt(random, 0, intact.length - 20);
  const indexBytes = listed.length * 20 + 28;
  for (let i = 0; i < 500; i++) {
    const bytes = i % 2 === 0 ? intact.slice() : concatBytes([intact.subarray(0, position()), intact]);
    new FixedWriter(bytes, bytes.length - 20 - 4 * randomInt(random, 0, 40)).u32(
      randomPick(random, [0, 1, -1, position()]),
    );
    new FixedWriter(bytes, bytes.length - 16).hex128(hasher(bytes.subarray(-indexBytes, -16)));
    expect(inspect(bytes).problems).toBe(Math.abs(Buffer.compare(bytes, intact)));
    for (const { offset, lengthBytes } of listPack(bytes, hasher) ?? [])
      expect(offset + lengthBytes).toBeLessThan(bytes.length);
  }
});

it('finds every copy while packs come and go, also when all names share a shard', () => {
  const random = seedRandom(2);
  const names = range(200).map((i) => `0000${hasher(Uint8Array.of(i)).slice(4)}` as ReturnType<typeof hasher>);
  const table = new SegmentTable();
  const packs: { readonly pack: Pack; readonly own: readonly string[] }[] = [];
  for (const sequence of range(60)) {
    const own = names.filter(() => randomInt(random, 0, 4) === 0);
    const pack = new Pack(
      sequence,
      0,
      encodePackIndex(
        own.map((name) => ({ name, end: 0 })),
        hasher,
      ),
    );
    table.add(pack);
    packs.unshift({ pack, own });
    for (const removed of packs.splice(randomInt(random, 0, 8), 1)) table.remove(removed.pack);
    expect(
      names.map((name) =>
        table
          .find(name)
          .map((place) => place.pack.sequence)
          .join(),
      ),
    ).toEqual(names.map((name) => packs.flatMap((each) => (each.own.includes(name) ? each.pack.sequence : [])).join()));
  }
});
