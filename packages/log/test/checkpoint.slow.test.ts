import {
  bytesEqual,
  type CheckpointRef,
  checkpointPartBytes,
  checkpointParts,
  err,
  type Op,
  randomInt,
  type Result,
  seedRandom,
} from '@kimberlite/base';
import {
  checkpointFile,
  type LogError,
  type LogReader,
  openLogReader,
  type OpenedLog,
  verifyLog,
  type VerifyReport,
} from '@kimberlite/log';
import { describe, expect, it } from 'vitest';
import {
  append,
  type Bench,
  bench,
  chain,
  close,
  formatted,
  hasher,
  identity,
  open,
  present,
  unwrap,
} from './harness.ts';

const prepares = chain([10, 20, 30]);
const header = present(prepares[1]).header;

const contentOf = (lengthBytes: number, seed = 1): Uint8Array =>
  new Uint8Array(lengthBytes).map((_, i) => (i * 31 + (i >> 8) * seed + (i >> 16) * 7 + seed) & 0xff);
/** Two full parts and a remainder that ends within a block. */
const content = contentOf(2 * checkpointPartBytes + 9001);
const parts = checkpointParts(content.length);
const partOf = (bytes: Uint8Array, number: number): Uint8Array =>
  bytes.slice(number * checkpointPartBytes, (number + 1) * checkpointPartBytes);

/** Pieces of uneven lengths, as a state encoder produces them. */
function* pieces(bytes: Uint8Array, lengthBytes = 70_001): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += lengthBytes) yield bytes.slice(at, at + lengthBytes);
}

const write = (b: Bench, { log }: OpenedLog, bytes = content, at = header): CheckpointRef | null =>
  b.clockwork.await((done) => log.writeCheckpoint(at, pieces(bytes), done));
const readPart = (b: Bench, { log }: OpenedLog, ref: CheckpointRef, number: number): Uint8Array | null =>
  b.clockwork.await((done) => log.readCheckpointPart(ref, number, done));
const readManifest = (b: Bench, { log }: OpenedLog, ref: CheckpointRef): Uint8Array | null =>
  b.clockwork.await((done) => log.readManifest(ref, done));
/** Makes the next sync of the directory fail for lack of space. */
function failNextDirectorySync(b: Bench): void {
  const syncDirectory = b.disk.syncDirectory.bind(b.disk);
  b.disk.syncDirectory = (done) => {
    b.disk.syncDirectory = syncDirectory;
    b.clockwork.schedule(10, () => done(err({ code: 'no-space', file: '.', message: 'the directory is full' })));
  };
}
const receive = (b: Bench, { log }: OpenedLog, ref: CheckpointRef, manifest: Uint8Array): readonly number[] | null =>
  b.clockwork.await((done) => log.receiveCheckpoint(ref, manifest, done));
const store = (b: Bench, { log }: OpenedLog, ref: CheckpointRef, number: number, bytes: Uint8Array): boolean =>
  b.clockwork.await((done) => log.storeCheckpointPart(ref, number, bytes, done));

function isWhole(b: Bench, opened: OpenedLog, ref: CheckpointRef, bytes = content): boolean {
  if (readManifest(b, opened, ref) === null) return false;
  for (let number = 0; number < checkpointParts(bytes.length); number++) {
    const part = readPart(b, opened, ref, number);
    if (part === null || !bytesEqual(part, partOf(bytes, number))) return false;
  }
  return true;
}

const verify = (b: Bench, running = false): VerifyReport =>
  unwrap(b.clockwork.await((done) => verifyLog({ ...identity, disk: b.disk, running }, done)));

/** A directory with the checkpoint, and the checkpoint's ref. */
function written(seed = 1): { b: Bench; opened: OpenedLog; ref: CheckpointRef; manifest: Uint8Array } {
  const b = formatted(seed);
  const opened = unwrap(open(b));
  append(b, opened, prepares);
  const ref = present(write(b, opened));
  return { b, opened, ref, manifest: present(readManifest(b, opened, ref)) };
}
const source = written();

describe('writing a checkpoint', () => {
  it('round trips across a reopen, under a ref that depends only on the content', () => {
    const { b, opened, ref, manifest } = written(2);
    expect(ref).toEqual(source.ref);
    expect(ref.checksum).toBe(hasher(manifest));
    expect(ref.contentBytes).toBe(content.length);
    expect(isWhole(b, opened, ref)).toBe(true);
    expect(readPart(b, opened, ref, parts)).toBeNull();
    expect(readPart(b, opened, { ...ref, checksum: header.id }, 0)).toBeNull();
    close(b, opened);
    expect(verify(b)).toMatchObject({ problems: [], leftovers: [], checkpoints: [{ op: 2, ref }] });
    const again = unwrap(open(b));
    expect(isWhole(b, again, ref)).toBe(true);
    const used = [...b.disk.snapshot().values()].reduce((sum, bytes) => sum + bytes.length, 0);
    expect(again.log.usedBytes()).toBe(used);
  });

  it('accepts content of any length, including none', () => {
    for (const length of [0, 1, 4096, checkpointPartBytes - 1, checkpointPartBytes, checkpointPartBytes + 1]) {
      const b = formatted();
      const opened = unwrap(open(b));
      const bytes = contentOf(length, 3);
      const ref = present(write(b, opened, bytes));
      expect(ref.contentBytes, `${length}`).toBe(length);
      expect(isWhole(b, opened, ref, bytes), `${length}`).toBe(true);
      close(b, opened);
      expect(verify(b).problems, `${length}`).toEqual([]);
    }
  });

  it('produces a file that can be read offline', () => {
    const { b, ref } = source;
    const reader = unwrap(
      b.clockwork.await<Result<LogReader, LogError>>((done) => openLogReader({ ...identity, disk: b.disk }, done)),
    );
    expect(reader.checkpoints).toEqual([ref]);
    const part = b.clockwork.await<Uint8Array | null>((done) => reader.readCheckpointPart(ref, 1, done));
    expect(bytesEqual(present(part), partOf(content, 1))).toBe(true);
  });

  it('pulls at most one part of the content at a time', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    let drawn = 0;
    const counted = (function* (): Generator<Uint8Array> {
      for (const piece of pieces(content)) {
        drawn += piece.length;
        const onDisk = b.disk.sizeOf(`unfinished-${checkpointFile(2)}`);
        expect(drawn - onDisk).toBeLessThanOrEqual(checkpointPartBytes + 2 * piece.length);
        yield piece;
      }
    })();
    let done = false;
    opened.log.writeCheckpoint(header, counted, () => {
      done = true;
    });
    b.clockwork.run(() => done);
    expect(drawn).toBe(content.length);
  });

  for (const how of ['crash', 'kill'] as const) {
    it(`${how} after any step leaves the whole checkpoint or none, and keeps the earlier data`, () => {
      const old = contentOf(5000, 9);
      let finished = false;
      let whole = 0;
      for (let steps = 0; !finished; steps++) {
        const b = formatted(100 + steps);
        const first = unwrap(open(b));
        append(b, first, prepares);
        const before = present(write(b, first, old, present(prepares[0]).header));
        const replaced = present(write(b, first, old));
        const box: { ref?: CheckpointRef | null } = {};
        first.log.writeCheckpoint(header, pieces(content), (ref) => {
          box.ref = ref;
        });
        for (let i = 0; i < steps; i++) if (!b.clockwork.step()) break;
        finished = box.ref !== undefined;
        b.disk[how]();
        const opened = unwrap(open(b));
        const label = `${how} after ${steps}`;
        const isNew = isWhole(b, opened, source.ref);
        whole += isNew ? 1 : 0;
        if (finished) expect(isNew, label).toBe(true);
        expect(isNew || isWhole(b, opened, replaced, old), label).toBe(true);
        expect(isWhole(b, opened, before, old), label).toBe(true);
        expect(b.disk.fileNames().filter((file) => file.startsWith('unfinished'))).toEqual([]);
        expect(verify(b).problems, label).toEqual([]);
        expect(write(b, opened), label).toEqual(source.ref);
        expect(isWhole(b, opened, source.ref), label).toBe(true);
        expect(b.fatal).toEqual([]);
      }
      expect(whole).toBeGreaterThan(0);
    });
  }

  it('without space leaves no file, and the log continues', () => {
    let refused = 0;
    const need = source.b.disk.sizeOf(checkpointFile(2));
    for (let room = 0; room <= need; room += 50_000) {
      const b = formatted();
      const opened = unwrap(open(b));
      append(b, opened, prepares.slice(0, 2));
      const before = b.disk.fileNames();
      b.disk.faults.capacityBytes = b.disk.usedBytes() + room;
      const used = opened.log.usedBytes();
      expect(write(b, opened), `room for ${room}`).toBeNull();
      refused += 1;
      expect(b.disk.fileNames()).toEqual(before);
      expect(opened.log.usedBytes()).toBe(used);
      append(b, opened, prepares.slice(2));
      b.disk.faults.capacityBytes = Number.MAX_SAFE_INTEGER;
      expect(write(b, opened)).toEqual(source.ref);
      expect(b.fatal).toEqual([]);
    }
    expect(refused).toBeGreaterThan(8);
  });

  it('a failed write or sync is fatal', () => {
    for (const fault of ['writeErrorChance', 'syncErrorChance'] as const) {
      const b = formatted();
      const opened = unwrap(open(b));
      b.disk.faults[fault] = 1;
      let called = false;
      opened.log.writeCheckpoint(header, pieces(content), () => {
        called = true;
      });
      b.clockwork.run();
      expect(b.fatal).toHaveLength(1);
      expect(called).toBe(false);
    }
  });

  it('closing the log at any step abandons the write', () => {
    for (let steps = 0; steps < 20; steps++) {
      const b = formatted();
      const opened = unwrap(open(b));
      opened.log.writeCheckpoint(header, pieces(content), () => {});
      for (let i = 0; i < steps; i++) b.clockwork.step();
      close(b, opened);
      const left = b.clockwork.steps;
      b.clockwork.run();
      expect(b.clockwork.steps, 'nothing is under way after a close').toBe(left);
      const again = unwrap(open(b));
      expect(verify(b)).toMatchObject({ problems: [], leftovers: [] });
      expect(write(b, again)).toEqual(source.ref);
    }
  });
});

describe('receiving a checkpoint', () => {
  const { ref, manifest } = source;

  it('accepts parts in any order or repeated, and refuses those that do not match the manifest', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    expect(receive(b, opened, ref, manifest.slice(1))).toBeNull();
    expect(receive(b, opened, { ...ref, contentBytes: ref.contentBytes - 1 }, manifest)).toBeNull();
    expect(store(b, opened, ref, 0, partOf(content, 0))).toBe(false);
    expect(receive(b, opened, ref, manifest)).toEqual([0, 1, 2]);
    expect(store(b, opened, ref, 0, partOf(content, 1))).toBe(false);
    expect(store(b, opened, ref, 7, partOf(content, 1))).toBe(false);
    expect(store(b, opened, ref, 2, partOf(content, 2))).toBe(true);
    expect(store(b, opened, ref, 2, partOf(content, 2))).toBe(true);
    expect(readPart(b, opened, ref, 2)).toBeNull();
    let stored = 0;
    for (const number of [0, 1, 0, 1]) {
      opened.log.storeCheckpointPart(ref, number, partOf(content, number), (isStored) => {
        stored += isStored ? 1 : 0;
      });
    }
    b.clockwork.run();
    expect(stored).toBe(4);
    expect(isWhole(b, opened, ref)).toBe(true);
    expect(receive(b, opened, ref, manifest)).toEqual([]);
    close(b, opened);
    expect(verify(b)).toMatchObject({ problems: [], leftovers: [], checkpoints: [{ op: 2, ref }] });
  });

  it('produces the same bytes as writing it locally', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    receive(b, opened, ref, manifest);
    for (let number = 0; number < parts; number++) store(b, opened, ref, number, partOf(content, number));
    const bytesOf = (disk: Bench['disk']): Uint8Array => present(disk.snapshot().get(checkpointFile(2)));
    expect(bytesEqual(bytesOf(b.disk), bytesOf(source.b.disk))).toBe(true);
  });

  for (const how of ['crash', 'kill'] as const) {
    it(`${how} after any step: stored parts are not requested again`, () => {
      let finished = false;
      let resumed = 0;
      for (let steps = 0; !finished; steps++) {
        const b = formatted(300 + steps);
        const first = unwrap(open(b));
        const stored = new Set<number>();
        first.log.receiveCheckpoint(ref, manifest, (missing) => {
          for (const number of missing ?? []) {
            first.log.storeCheckpointPart(ref, number, partOf(content, number), (isStored) => {
              if (isStored) stored.add(number);
            });
          }
        });
        for (let i = 0; i < steps; i++) if (!b.clockwork.step()) break;
        finished = stored.size === parts;
        b.disk[how]();
        const label = `${how} after ${steps}`;
        const opened = unwrap(open(b));
        if (finished) expect(isWhole(b, opened, ref), label).toBe(true);
        const missing = present(receive(b, opened, ref, manifest));
        for (const number of missing) expect(stored.has(number), `${label}: part ${number}`).toBe(false);
        if (missing.length > 0 && missing.length < parts) resumed += 1;
        expect(verify(b).problems, label).toEqual([]);
        // Crash again: the parts that were found must now be durable.
        b.disk.crash();
        const again = unwrap(open(b));
        const missingNow = present(receive(b, again, ref, manifest));
        for (const number of missingNow) expect(missing, `${label}: part ${number}`).toContain(number);
        for (const number of missingNow) expect(store(b, again, ref, number, partOf(content, number))).toBe(true);
        expect(isWhole(b, again, ref), label).toBe(true);
        close(b, again);
        expect(verify(b), label).toMatchObject({ problems: [], leftovers: [] });
        expect(b.fatal).toEqual([]);
      }
      expect(resumed).toBeGreaterThan(0);
    });
  }

  it('detects a lack of space before the first part, and leaves no file', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    const before = b.disk.fileNames();
    b.disk.faults.capacityBytes = b.disk.usedBytes() + content.length;
    expect(receive(b, opened, ref, manifest)).toBeNull();
    expect(b.disk.fileNames()).toEqual(before);
    b.disk.faults.capacityBytes = Number.MAX_SAFE_INTEGER;
    expect(receive(b, opened, ref, manifest)).toEqual([0, 1, 2]);
    expect(b.fatal).toEqual([]);
  });

  it('switches to another checkpoint and deletes the first', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    const other = formatted();
    const peer = unwrap(open(other));
    const later = present(write(other, peer, contentOf(10, 5), present(prepares[2]).header));
    const laterManifest = present(readManifest(other, peer, later));
    receive(b, opened, ref, manifest);
    let late: boolean | null = null;
    opened.log.storeCheckpointPart(ref, 0, partOf(content, 0), (stored) => {
      late = stored;
    });
    expect(receive(b, opened, later, laterManifest)).toEqual([0]);
    expect(late).not.toBeNull();
    expect(store(b, opened, ref, 1, partOf(content, 1))).toBe(false);
    expect(store(b, opened, later, 0, contentOf(10, 5))).toBe(true);
    expect(b.disk.fileNames().filter((file) => file.endsWith('.ckp'))).toEqual([checkpointFile(3)]);
    expect(b.fatal).toEqual([]);
  });

  it('an abandoned transfer is deleted when a newer checkpoint is kept', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    expect(receive(b, opened, ref, manifest)).toEqual([0, 1, 2]);
    const own = present(write(b, opened, contentOf(10, 5), present(prepares[2]).header));
    opened.log.trim((own.header.op + 1) as Op, [own]);
    b.clockwork.run();
    expect(b.disk.fileNames().filter((file) => file.endsWith('.ckp'))).toEqual([checkpointFile(own.header.op)]);
  });

  it('needs the last part again if the rename fails for lack of space', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    receive(b, opened, ref, manifest);
    for (const number of [0, 1]) store(b, opened, ref, number, partOf(content, number));
    const rename = b.disk.rename.bind(b.disk);
    b.disk.rename = (file, _, done) => {
      b.disk.rename = rename;
      b.clockwork.schedule(10, () => done(err({ code: 'no-space', file, message: 'the directory is full' })));
    };
    expect(store(b, opened, ref, 2, partOf(content, 2))).toBe(false);
    expect(store(b, opened, ref, 2, partOf(content, 2))).toBe(true);
    expect(isWhole(b, opened, ref)).toBe(true);
    expect(b.fatal).toEqual([]);
  });

  it('a local write that cannot sync the directory for lack of space loses only that checkpoint', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    failNextDirectorySync(b);
    expect(write(b, opened)).toBeNull();
    expect(b.disk.fileNames().filter((file) => file.endsWith('.ckp'))).toEqual([]);
    expect(isWhole(b, opened, present(write(b, opened)))).toBe(true);
    expect(b.fatal).toEqual([]);
  });

  it('needs the last part again if the directory sync fails for lack of space', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    receive(b, opened, ref, manifest);
    for (const number of [0, 1]) store(b, opened, ref, number, partOf(content, number));
    failNextDirectorySync(b);
    expect(store(b, opened, ref, 2, partOf(content, 2))).toBe(false);
    // The rename must be repeated, because retrying a failed sync would prove nothing.
    expect(b.disk.fileNames().filter((file) => file.endsWith('.ckp'))).toEqual([expect.stringMatching(/^receiving-/)]);
    expect(store(b, opened, ref, 2, partOf(content, 2))).toBe(true);
    expect(isWhole(b, opened, ref)).toBe(true);
    expect(b.fatal).toEqual([]);
  });

  it('continues while an older file is being removed', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    const { log } = opened;
    present(write(b, opened, contentOf(10, 5), present(prepares[0]).header));
    const missing = b.clockwork.await<readonly number[] | null>((done) => {
      log.receiveCheckpoint(ref, manifest, done);
      log.trim(ref.header.op, [ref]);
    });
    expect(missing).toEqual([0, 1, 2]);
    expect(store(b, opened, ref, 0, partOf(content, 0))).toBe(true);
    expect(b.disk.fileNames()).not.toContain(checkpointFile(1));
    expect(b.fatal).toEqual([]);
  });

  it('replaces a different checkpoint of the same op', () => {
    const b = formatted();
    const opened = unwrap(open(b));
    const wrong = present(write(b, opened, contentOf(content.length, 8)));
    expect(receive(b, opened, ref, manifest)).toEqual([0, 1, 2]);
    expect(isWhole(b, opened, wrong, contentOf(content.length, 8))).toBe(true);
    for (let number = 0; number < parts; number++) store(b, opened, ref, number, partOf(content, number));
    expect(isWhole(b, opened, ref)).toBe(true);
    expect(readManifest(b, opened, wrong)).toBeNull();
  });
});

describe('a damaged checkpoint', () => {
  const { ref, manifest } = source;
  const sizeBytes = source.b.disk.sizeOf(checkpointFile(2));
  close(source.b, source.opened);
  const contents = source.b.disk.snapshot();
  const file = checkpointFile(2);
  const manifestAt = sizeBytes - 4096;

  function* places(): Generator<{ readonly offset: number; readonly kind: string }> {
    for (let at = 0; at < 4096; at += at < 240 ? 7 : 331) yield { offset: at, kind: 'checkpoint-header' };
    const random = seedRandom(5);
    for (let number = 0; number < parts; number++) {
      const from = 4096 + number * checkpointPartBytes;
      const length = partOf(content, number).length;
      for (const at of [0, 1, 4095, 4096, length - 1]) yield { offset: from + at, kind: 'checkpoint-part' };
      for (let i = 0; i < 6; i++) yield { offset: from + randomInt(random, 0, length - 1), kind: 'checkpoint-part' };
    }
    for (let at = 4096 + content.length; at < manifestAt; at += 97) yield { offset: at, kind: 'padding' };
    for (let at = 0; at < manifest.length; at += 3) yield { offset: manifestAt + at, kind: 'checkpoint-manifest' };
    for (let at = manifest.length; at < 4096; at += 101) yield { offset: manifestAt + at, kind: 'padding' };
  }

  it('has every flipped bit located by verify', () => {
    let checked = 0;
    for (const { offset, kind } of places()) {
      const b = bench(1, {}, contents);
      b.disk.flipBit(file, offset, checked % 8);
      const { problems } = verify(b, checked % 2 === 0);
      expect(problems, `${kind} at ${offset}`).toMatchObject([{ file, kind, op: 2 }]);
      const distance = offset - present(problems[0]).offset;
      expect(distance >= 0 && distance < checkpointPartBytes, `${offset}: ${problems[0]?.offset}`).toBe(true);
      checked += 1;
    }
    expect(checked).toBeGreaterThan(200);
  });

  it('never returns wrong bytes, does not prevent opening, and is repaired from peers', () => {
    let checked = 0;
    for (const { offset, kind } of places()) {
      if (checked++ % 4 !== 0) continue;
      const b = bench(1, {}, contents);
      b.disk.flipBit(file, offset, checked % 8);
      const opened = unwrap(open(b));
      const intact = [0, 1, 2].filter((number) => {
        const part = readPart(b, opened, ref, number);
        if (part !== null) expect(bytesEqual(part, partOf(content, number))).toBe(true);
        return part !== null;
      });
      // Header block and padding are not needed to read the rest.
      const expected = kind === 'checkpoint-part' ? 2 : kind === 'checkpoint-manifest' ? 0 : 3;
      expect(intact, `${kind} at ${offset}`).toHaveLength(expected);
      const missing = present(receive(b, opened, ref, manifest));
      expect(missing).toHaveLength(kind === 'checkpoint-part' ? 1 : 0);
      for (const number of missing) expect(store(b, opened, ref, number, partOf(content, number))).toBe(true);
      expect(isWhole(b, opened, ref)).toBe(true);
      if (kind !== 'padding') expect(verify(b).problems).toEqual([]);
      b.disk.crash();
      expect(isWhole(b, unwrap(open(b)), ref)).toBe(true);
    }
  });

  it('with an unreadable sector is reported and repaired', () => {
    for (const offset of [0, 4096, 4096 + checkpointPartBytes + 5000, manifestAt]) {
      const b = bench(1, {}, contents);
      b.disk.breakSector(file, offset);
      expect(verify(b).problems).toHaveLength(1);
      const opened = unwrap(open(b));
      const missing = present(receive(b, opened, ref, manifest));
      for (const number of missing) store(b, opened, ref, number, partOf(content, number));
      expect(isWhole(b, opened, ref), `${offset}`).toBe(true);
      expect(verify(b).problems).toEqual([]);
    }
  });

  it('that is truncated, or stored under the name of another op, is rejected', () => {
    const shorter = new Map(contents).set(file, present(contents.get(file)).slice(0, sizeBytes - 4096));
    const b = bench(1, {}, shorter);
    expect(verify(b).problems).toMatchObject([{ file, kind: 'size' }]);
    const opened = unwrap(open(b));
    expect(readManifest(b, opened, ref)).toBeNull();
    expect(readPart(b, opened, ref, 0)).toBeNull();
    const moved = new Map(contents).set(checkpointFile(3), present(contents.get(file)));
    moved.delete(file);
    expect(verify(bench(1, {}, moved)).problems).toMatchObject([
      { file: checkpointFile(3), kind: 'checkpoint-header' },
    ]);
  });
});

it('a checkpoint speeds up while the log grows, and keeps its bytes', () => {
  const long = contentOf(9 * checkpointPartBytes + 1);
  const [first, ...later] = chain([10, checkpointPartBytes]);
  const appendsOf = (logged: typeof later) => {
    const b = formatted();
    const opened = unwrap(open(b));
    const at = present(first).header;
    append(b, opened, [present(first)]);
    const appended: number[] = [];
    const appendToDisk = b.disk.append.bind(b.disk);
    b.disk.append = (file, bytes, done) => {
      if (file.includes('checkpoint')) appended.push(Math.floor(bytes.length / checkpointPartBytes));
      appendToDisk(file, bytes, done);
    };
    const ref = b.clockwork.await<CheckpointRef | null>((done) => {
      opened.log.writeCheckpoint(at, pieces(long), done);
      for (const prepare of logged) opened.log.append(prepare, () => {});
    });
    expect(isWhole(b, opened, present(ref), long)).toBe(true);
    return { ref, partsMax: Math.max(...appended) };
  };
  const idle = appendsOf([]);
  expect(idle.partsMax).toBe(1);
  expect(appendsOf(later)).toEqual({ ref: idle.ref, partsMax: 8 });
});

it('a checkpoint whose content pauses lets other work run, and keeps its bytes', () => {
  const content = contentOf(checkpointPartBytes + 1);
  const b = formatted();
  const opened = unwrap(open(b));
  const first = present(chain([10])[0]);
  append(b, opened, [first]);
  let drawn = 0;
  const drawnAtPauses: number[] = [];
  function* slow() {
    yield content.subarray(0, 100);
    for (; drawn < 20; drawn++) yield new Uint8Array(0);
    yield content.subarray(100);
  }
  const size = b.disk.size.bind(b.disk);
  b.disk.size = (file, done) => {
    drawnAtPauses.push(drawn);
    size(file, done);
  };
  const ref = b.clockwork.await<CheckpointRef | null>((done) => opened.log.writeCheckpoint(first.header, slow(), done));
  expect(drawnAtPauses).toEqual([7, 15]);
  expect(isWhole(b, opened, present(ref), content)).toBe(true);
});
