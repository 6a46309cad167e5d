import { isDeepStrictEqual } from 'node:util';
import { type Op, type Prepare } from '@kimberlite/base';
import { type OpenedLog, type VerifyReport, verifyLog } from '@kimberlite/log';
import { expect, test } from 'vitest';
import {
  append,
  type Bench,
  bench,
  chain,
  close,
  formatted,
  identity,
  open,
  read,
  recover,
  unwrap,
} from './harness.ts';

// One fault anywhere in a trimmed, half-used log. The log must open, know its head, lose at most one prepare, and be
// intact once that prepare is appended again.

const headerSlots = 64;
const low = 6;
const head = 40;
const prepares = chain(Array.from({ length: head + 5 }, (_, i) => (i % 7 === 3 ? 9000 : 40)));

const contents = ((): ReadonlyMap<string, Uint8Array> => {
  const b = formatted(1, { segmentBytes: 1_179_648, headerSlots });
  const opened = unwrap(open(b));
  append(b, opened, prepares.slice(0, head));
  opened.log.trim(low as Op, []);
  b.clockwork.run();
  close(b, opened);
  return b.disk.snapshot();
})();

const blockBytes = 4096;
/** The block after the last prepare, where a write was torn. */
const tornAt = 75;

interface Fault {
  readonly name: string;
  readonly hurt: (b: Bench) => void;
}

function* faults(): Generator<Fault> {
  for (const [file, bytes] of contents) {
    for (let block = 0; block < bytes.length / blockBytes; block++) {
      // Far beyond the last prepare, all blocks are alike.
      if (file.startsWith('segment') && block > tornAt + 2 && block % 97 !== 0) continue;
      const at = block * blockBytes;
      // An unreadable header block beyond the head leaves the head uncertain until peers confirm it, so skip that case.
      const isFull = file === 'headers-00000001.wal' && block * 16 <= head;
      if (!file.startsWith('headers') || isFull)
        yield { name: `unreadable: ${file} ${block}`, hurt: (b) => b.disk.breakSector(file, at + 600) };
      yield { name: `a bit: ${file} ${block}`, hurt: (b) => b.disk.flipBit(file, at + 21, 1) };
      if (file.startsWith('headers'))
        yield { name: `another: ${file} ${block}`, hurt: (b) => b.disk.flipBit(file, at + 9 * 256 + 130, 1) };
    }
  }
}

function scrub(b: Bench, { log }: OpenedLog): void {
  for (let ended = false; !ended && b.fatal.length === 0;) {
    let isOver = false;
    log.scrub([], ({ passEnded }) => {
      ended = passEnded;
      isOver = true;
    });
    b.clockwork.run(() => isOver);
  }
}

const whole = { head, headCertain: true, lost: [], unread: [], problems: [] };

/** What remains of the log, and the problems left after the lost prepares are appended again. */
function after(b: Bench) {
  const opened = unwrap(open(b));
  const recovered = recover(opened);
  const lost = recovered.slots.filter(({ op, state }) => op >= low && state !== 'durable').map(({ op }) => op);
  append(b, opened, [...lost.map((op) => prepares[op - 1] as Prepare), ...prepares.slice(head)]);
  scrub(b, opened);
  const unread = prepares.slice(low - 1).filter(({ header }) => read(b, opened, header.op, header.id) === null);
  close(b, opened);
  const again = unwrap(open(b));
  close(b, again);
  const { problems } = unwrap<VerifyReport>(
    b.clockwork.await((done) => verifyLog({ ...identity, disk: b.disk, running: false }, done)),
  );
  return { head: recovered.head, headCertain: recovered.headCertain, lost, unread, problems };
}

test.each(['ended well', 'ended in the middle of a write'])(
  'a log that %s',
  (how) => {
    const wrong: Record<string, unknown> = {};
    for (const { name, hurt } of faults()) {
      const b = bench(1, {}, contents);
      if (how !== 'ended well') {
        b.disk.replaceBytes('segment-00000001.wal', tornAt * blockBytes, new Uint8Array(blockBytes).fill(7));
      }
      hurt(b);
      const found = after(b);
      const isOneLost = name.includes('segment') && found.lost.length === 1;
      if (!isDeepStrictEqual({ ...found, lost: isOneLost ? [] : found.lost }, whole)) wrong[name] = found;
    }
    expect(wrong).toEqual({});
  },
  300_000,
);
