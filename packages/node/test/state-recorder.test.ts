import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { markOfApplied, Preview } from '@kimberlite/vsr';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { byteMachine } from '../../vsr/test/byte-machine.ts';
import { chain, prepareOf, replicaOfThree, slot } from '../../vsr/test/replica-of-three.ts';
import { readStateMarks, StateMarkFile, stateMarksFile, versionField } from '../src/machine/state-mark-file.ts';
import { StateRecorder } from '../src/machine/state-recorder.ts';

const long = versionField('1.2.3-a long pre-release name');
const code = { module: 'a'.repeat(12), zod: long, node: long, kimberlite: long };

function temporary(): string {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-marks-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** A backup whose every preview takes `costMs`. */
function recording(costMs: number, directory = temporary()) {
  const node = replicaOfThree({ self: 1 });
  node.start();
  const clock = { nowMs: 0 };
  const preview = new Preview(byteMachine);
  const previews = vi.spyOn(preview, 'mark').mockImplementation((replica) => {
    clock.nowMs += costMs;
    return Preview.prototype.mark.call(preview, replica);
  });
  const logger = { write: vi.fn() };
  const recorder = new StateRecorder({ directory, code, marks: [], preview, logger, nowMs: () => clock.nowMs });
  onTestFinished(() => recorder.abandon());
  const prepares = chain(0, 100).values();
  const check = async (): Promise<void> => {
    recorder.check(node.replica);
    await new Promise((resolve) => process.nextTick(resolve));
  };
  const prepare = async (): Promise<void> => {
    const next = prepares.next().value;
    node.hear(prepareOf(0, next, next.header.op - 1));
    await check();
  };
  const ops = (): number[] => readStateMarks(directory).map(({ op }) => op);
  return { replica: node.replica, recorder, previews, logger, clock, check, prepare, ops };
}

test('each prepare is marked before any write can complete, and once', async () => {
  const { prepare, check, ops, previews, recorder } = recording(0);
  for (const op of [1, 2, 3]) {
    await prepare();
    expect(ops().at(-1)).toBe(op);
  }
  await check();
  await recorder.close();
  expect([ops(), previews.mock.calls.length]).toEqual([[1, 2, 3], 3]);
});

test('a restarted replica marks nothing until it has a primary, because its peers may refuse the same code', async () => {
  const directory = temporary();
  const [first, second] = chain(0, 2);
  const node = replicaOfThree({ self: 1, slots: [slot(first, 'durable')] });
  node.start();
  const preview = new Preview(byteMachine);
  const recorder = new StateRecorder({ directory, code, marks: [], preview, logger: { write: () => {} } });
  onTestFinished(() => recorder.close());
  const marksAfterLook = async (): Promise<number> => {
    recorder.check(node.replica);
    await new Promise((resolve) => process.nextTick(resolve));
    return readStateMarks(directory).length;
  };
  expect(await marksAfterLook()).toBe(0);
  node.hear(prepareOf(0, second, 0));
  expect(await marksAfterLook()).toBe(1);
});

test('costly marks are delayed and merged, and a stop marks the last op', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const { prepare, ops, previews, recorder } = recording(100);
  for (let op = 1; op <= 50; op++) await prepare();
  expect(ops()).toEqual([1, 2, 3]);
  vi.advanceTimersByTime(1000);
  expect([ops().at(-1), previews.mock.calls.length]).toEqual([49, 3]);
  await recorder.close();
  expect(ops().at(-1)).toBe(50);
});

test.each(['quarantine', 'dispute', 'healed'])(
  'marks that may be of a diverged state are removed: %s',
  async (field) => {
    const { replica, prepare, check, ops, recorder } = recording(0);
    await prepare();
    await prepare();
    const sound = replica.divergence;
    replica.divergence = { ...sound, [field]: { op: 1, own: '' } };
    await check();
    expect(ops()).toEqual(field === 'healed' ? [2] : []);
    replica.divergence = sound;
    await prepare();
    expect(ops()).toEqual([3]);
    await recorder.close();
  },
);

test('a node that cannot write marks warns once', async () => {
  const { prepare, logger } = recording(0, join(temporary(), 'missing'));
  await prepare();
  await prepare();
  expect(logger.write.mock.calls).toEqual([['warn', expect.stringContaining('cannot be written (ENOENT)'), {}]]);
});

test('the file keeps the newest marks and some old ones, and damage only loses marks', () => {
  const directory = temporary();
  const file = new StateMarkFile(directory);
  const mark = { ...markOfApplied(replicaOfThree({ self: 1 }).replica), hash: 'f'.repeat(32), code };
  const first = 2 ** 48;
  for (let n = 1; n <= 1000; n++) file.write({ ...mark, sequence: first + n, op: first + n });
  file.close();
  const marks = readStateMarks(directory);
  const kept = marks.map(({ op }) => op - first);
  expect(kept.slice(-16)).toEqual(Array.from({ length: 16 }, (_, i) => 985 + i));
  expect(kept[0]).toBeLessThan(100);
  expect(marks.at(-1)).toEqual({ ...mark, sequence: first + 1000, op: first + 1000 });

  const path = join(directory, stateMarksFile);
  const intact = readFileSync(path);
  const place = fc.nat(intact.length);
  const survives = fc.property(place, fc.uint8Array({ maxLength: 300 }), place, (at, noise, length) => {
    const damaged = Buffer.from(intact);
    Buffer.from(noise).copy(damaged, at);
    writeFileSync(path, damaged.subarray(0, length));
    expect(marks).toEqual(expect.arrayContaining(readStateMarks(directory)));
  });
  fc.assert(survives, { seed: 1, numRuns: 25 });
});
