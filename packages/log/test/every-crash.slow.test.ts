import {
  type CheckpointRef,
  type Checksum,
  type Op,
  type Prepare,
  type RandomState,
  randomInt,
  type RecoveredLog,
  type Result,
  seedRandom,
  type View,
} from '@kimberlite/base';
import {
  formatLog,
  inspectOp,
  type LogError,
  type LogReader,
  type OpenedLog,
  openLogReader,
  type OpInspection,
  type Wanted,
} from '@kimberlite/log';
import { expect, test } from 'vitest';
import { type Image, keyOf } from './crash-images.ts';
import { inOrder, Machine, verify } from './crash-machine.ts';
import { chain, identity, present, smallGeometry, unwrap } from './harness.ts';

// Explores every state in which a power loss can leave the disk during a small scenario: two view changes that truncate
// the log, a new segment and headers file, a checkpoint and a trim. Then does the same for a second power loss during
// recovery. Every acknowledged op must survive, and no replaced op may return.

/** Fills most of the first segment and of the first headers file. */
const old = chain([700_000, 440_000, ...new Array<number>(11).fill(20)]);
const first = chain([100, 700, 100], 0, present(old.at(-1)));
const base = present(first[0]);
const second = chain([100, 700, 900], 1, base);
const third = chain([300, 100], 2, present(second[1]));

/** The log of each log view, by op. */
const logs: readonly (readonly Prepare[])[] = [
  [...old, ...first],
  [...old, base, ...second],
  [...old, base, ...second.slice(0, 2), ...third],
];

interface SuperblockState {
  readonly view: number;
  readonly logView: number;
  /** The first and last op. */
  readonly suffix: readonly [number, number] | null;
  readonly hasCheckpoint: boolean;
}

/** The successive contents of the superblock. */
const superblocks: readonly SuperblockState[] = [
  { view: 0, logView: 0, suffix: null, hasCheckpoint: false },
  { view: 1, logView: 0, suffix: [13, 16], hasCheckpoint: false },
  { view: 1, logView: 1, suffix: [13, 14], hasCheckpoint: false },
  { view: 1, logView: 1, suffix: [13, 14], hasCheckpoint: true },
  { view: 2, logView: 1, suffix: [14, 17], hasCheckpoint: true },
  { view: 2, logView: 2, suffix: [14, 16], hasCheckpoint: true },
];
const payload = (index: number): Uint8Array => new Uint8Array(900).fill(index + 1);

function wantedBy({ view, logView, suffix, hasCheckpoint }: SuperblockState): Wanted {
  const [low, high] = suffix ?? [1, 0];
  const ids = present(logs[logView]).slice(low - 1, high);
  return {
    view: view as View,
    logView: logView as View,
    suffix: ids.map(({ header }) => ({ op: header.op, id: header.id, header })),
    ...(hasCheckpoint ? { base: { op: base.header.op, id: base.header.id } } : {}),
  };
}

/** What must survive a crash: it was acknowledged, or found by a completed start. */
interface Promised {
  readonly ids: ReadonlySet<Checksum>;
  /** The index of the last superblock that was written, and of the last that was begun. */
  readonly from: number;
  readonly to: number;
}

interface Case {
  readonly image: Image;
  readonly promises: Promised[];
}

type Cases = Map<string, Case>;

const isIn = (less: Promised, more: Promised): boolean =>
  less.from <= more.from && less.to >= more.to && [...less.ids].every((id) => more.ids.has(id));

function add(cases: Cases, image: Image, promised: Promised): void {
  const key = keyOf(image);
  const known = cases.get(key);
  if (known === undefined) cases.set(key, { image, promises: [promised] });
  else if (!known.promises.some((other) => isIn(promised, other))) known.promises.push(promised);
}

let checkpoint: CheckpointRef | null = null;

/** Runs the scenario. Disk calls complete in the order that `random` draws. */
function work(start: Image, random: RandomState | null, most: number, cases: Cases): void {
  const ids = new Set(old.map(({ header }) => header.id));
  let from = 0;
  let to = 0;
  const pick = (count: number): number => (random === null || count < 2 ? 0 : randomInt(random, 0, count - 1));
  const m: Machine = new Machine(start, pick, () => {
    for (const image of m.disk.images(most)) add(cases, image, { ids: new Set(ids), from, to });
  });
  const { log } = m.open();
  const append = (prepares: readonly Prepare[]): void => {
    for (const { header, ...rest } of prepares) log.append({ header, ...rest }, () => void ids.add(header.id));
  };
  const areDurable = (prepares: readonly Prepare[]) => (): boolean =>
    prepares.every(({ header }) => ids.has(header.id));
  const writeSuperblock = (index: number): void => {
    to = index;
    m.await<void>((done) => log.writeSuperblock(index, payload(index), () => done()));
    from = index;
  };
  append(first);
  m.until(areDurable(first.slice(0, 2)));
  writeSuperblock(1);
  writeSuperblock(2);
  append(second);
  const content = [new Uint8Array(700).fill(5)];
  checkpoint = m.await<CheckpointRef | null>((done) =>
    log.writeCheckpoint(base.header, content[Symbol.iterator](), done),
  );
  writeSuperblock(3);
  log.trim((base.header.op + 1) as Op, [present(checkpoint)]);
  m.until(areDurable(second));
  writeSuperblock(4);
  writeSuperblock(5);
  append(third);
  m.rest();
}

/** Every promised op in the superblock's log must be durable or, after corruption, known to be damaged. */
function judge(index: number, recovered: RecoveredLog, promised: Promised, isCorrupted: boolean): string | null {
  if (index < promised.from || index > promised.to) return `superblock ${index}`;
  const { view, logView, suffix, hasCheckpoint } = present(superblocks[index]);
  const log = present(logs[logView]);
  const end = view > logView ? present(suffix)[1] : log.length;
  if (recovered.head > end || (view > logView && recovered.head < end)) return `the log ends at op ${recovered.head}`;
  if (!recovered.headCertain && !isCorrupted) return 'the end of the log is uncertain';
  const slots = new Map(recovered.slots.map((slot) => [slot.op as number, slot]));
  for (const { op, id, state } of slots.values()) {
    if (id !== null && id !== log[op - 1]?.header.id) return `op ${op} is one that was replaced`;
    if (state === 'faulty' && !isCorrupted) return `op ${op} is faulty`;
  }
  for (const { header } of log.slice(hasCheckpoint ? base.header.op : 0, end)) {
    const slot = slots.get(header.op);
    if (!promised.ids.has(header.id) || (slot?.state === 'durable' && slot.id === header.id)) continue;
    const isKnown = slot === undefined ? !recovered.headCertain : slot.state === 'faulty';
    if (!isCorrupted || !isKnown) return `op ${header.op} is ${slot?.state ?? 'not there'}`;
  }
  return null;
}

function recoverFrom(m: Machine): {
  readonly index: number;
  readonly recovered: RecoveredLog;
  readonly log: OpenedLog['log'];
} {
  const opened = m.open();
  const index = present(opened.superblock[0]) - 1;
  return { index, recovered: opened.recover(wantedBy(present(superblocks[index]))), log: opened.log };
}

/** Before the next start, `verify` must report no damage, and an offline reader must find every acknowledged op. */
function readOffline({ image, promises }: Case): string | null {
  const m = new Machine(image);
  const [problem] = verify(m).problems;
  if (problem !== undefined) return `${problem.file}: ${problem.message}`;
  const reader = unwrap(
    m.await<Result<LogReader, LogError>>((done) => openLogReader({ ...identity, disk: m.disk }, done)),
  );
  const { logView, hasCheckpoint } = present(superblocks[present(reader.superblock.payload[0]) - 1]);
  for (const { header } of present(logs[logView]).slice(hasCheckpoint ? base.header.op : 0)) {
    if (!promises.some(({ ids }) => ids.has(header.id))) continue;
    const found = m.await<Prepare | null>((done) => reader.read(header.op, done));
    if (found?.header.id !== header.id) return `op ${header.op} cannot be read`;
  }
  return null;
}

/**
 * Restarts the log. `deeper` collects the images of a second power loss during and after the start. Ops that the start
 * found durable must stay so.
 */
function restart({ image, promises }: Case, deeper: Cases | null): string | null {
  let found: readonly Checksum[] = [];
  const cut = (): void => {
    for (const left of deeper === null ? [] : m.disk.images(4))
      for (const { ids, ...promised } of promises)
        add(present(deeper), left, { ...promised, ids: new Set([...ids, ...found]) });
  };
  const m: Machine = new Machine(image, inOrder, cut);
  const { index, recovered, log } = recoverFrom(m);
  for (const promised of promises) {
    const wrong = judge(index, recovered, promised, false);
    if (wrong !== null) return wrong;
  }
  found = recovered.slots.flatMap(({ id, state }) => (state === 'durable' && id !== null ? [id] : []));
  cut();
  if (!present(superblocks[index]).hasCheckpoint) return null;
  const part = m.await<Uint8Array | null>((done) => log.readCheckpointPart(present(checkpoint), 0, done));
  return part === null ? 'the checkpoint cannot be read' : null;
}

/** Appends the missing ops, and checks that the next start finds them all. */
function appendMissing({ image }: Case): string | null {
  const m = new Machine(image);
  const { index, recovered, log } = recoverFrom(m);
  const { view, logView } = present(superblocks[index]);
  if (view > logView) return null;
  const wanted = present(logs[logView]).slice(old.length);
  const isHere = ({ header }: Prepare): boolean =>
    recovered.slots.some(({ id, state }) => id === header.id && state === 'durable');
  for (const prepare of wanted) if (!isHere(prepare)) log.append(prepare, () => {});
  m.rest();
  m.await<void>((done) => log.close(() => done()));
  const after = new Machine(m.disk.image());
  const all = { ids: new Set(wanted.map(({ header }) => header.id)), from: index, to: index };
  return judge(index, recoverFrom(after).recovered, all, false) ?? verify(after).problems[0]?.message ?? null;
}

/** Without a header record, damage to the prepare looks like a torn write. That is the cost of one sync per op. */
function hasRecord(image: Image, op: number, promised: Promised): boolean {
  const m = new Machine(image);
  const { header } = unwrap(
    m.await<Result<OpInspection, LogError>>((done) => inspectOp({ ...identity, disk: m.disk }, op, done)),
  );
  return header.state === 'header' && promised.ids.has(header.header.id);
}

/** One bit flips in each sector in turn, after the crash and before the start. */
function* corrupt({ image, promises }: Case): Generator<string> {
  for (const [name, file] of image) {
    if (name.endsWith('.ckp')) continue;
    for (const [sector, bytes] of file.sectors) {
      // A few sectors of the large earlier prepares are enough.
      if (bytes.every((byte) => byte === 0) || (name.startsWith('segment-00000001') && sector > 16 && sector < 2240))
        continue;
      const hurt = bytes.slice();
      hurt[130] = present(hurt[130]) ^ 4;
      const left = new Map(image).set(name, { ...file, sectors: new Map(file.sectors).set(sector, hurt) });
      const { index, recovered } = recoverFrom(new Machine(left));
      for (const promised of promises) {
        const wrong = judge(index, recovered, promised, true);
        const [, op] = /^op ([0-9]+) is (?:missing|not there)$/.exec(wrong ?? '') ?? [];
        const isExcused = op !== undefined && name.startsWith('segment') && !hasRecord(image, Number(op), promised);
        if (wrong !== null && !isExcused) yield `${name}, sector ${sector}: ${wrong}`;
      }
    }
  }
}

test('acknowledged ops survive any power loss, and a second one during recovery', () => {
  const format = new Machine(new Map());
  const options = { ...identity, disk: format.disk, superblock: payload(0), geometry: smallGeometry };
  unwrap(format.await<Result<void, LogError>>((done) => formatLog(options, done)));
  const { log } = format.open();
  for (const prepare of old) log.append(prepare, () => {});
  format.rest();
  const start = format.disk.image();

  const cases: Cases = new Map();
  work(start, null, 12, cases);
  work(start, seedRandom(2), 4, cases);
  const deeper: Cases = new Map();
  const wrong = new Set<string | null>();
  let number = 0;
  for (const one of cases.values()) {
    wrong.add(restart(one, deeper));
    number += 1;
    if (number % 8 === 0) wrong.add(readOffline(one)).add(appendMissing(one));
    if (number % 100 === 0) for (const what of corrupt(one)) wrong.add(what);
  }
  for (const one of deeper.values()) {
    number += 1;
    if (number % 3 === 0) wrong.add(readOffline(one));
    const known = cases.get(keyOf(one.image))?.promises ?? [];
    if (!one.promises.every((promised) => known.some((other) => isIn(promised, other)))) wrong.add(restart(one, null));
  }
  expect([...wrong]).toEqual([null]);
}, 300_000);
