import fc from 'fast-check';
import { expect, test } from 'vitest';
import { type ChangeLog, changesOf } from '../src/history/change-log.ts';
import { checkChangeLog } from '../src/history/check-log.ts';
import { compareRows, writeDifference } from '../src/storage/pages/row-difference.ts';
import { RowRecord } from '../src/rows/row-record.ts';
import { applyBatch, type CommandInput, initialState } from '../src/index.ts';
import { tenantKey } from '../../language/src/packed/key.ts';
import { accept, committed } from './arbitrary.ts';

const at = { tenantId: 1, table: 'notes' } as const;

/** The history of one row that takes these texts in turn. */
function historyOf(texts: readonly string[], expires: readonly boolean[] = []): ChangeLog {
  const inputs: CommandInput[] = [
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
    ...texts.map((text, i) => ({
      type: 'Upsert' as const,
      ...at,
      row: { id: 1, text },
      expiresAt: expires[i] ? 2 ** 52 + i : null,
    })),
  ];
  const start = initialState();
  return applyBatch(start, committed(start, inputs.map(accept))).state.changes.get(tenantKey(1)) as ChangeLog;
}

function isIntact(log: ChangeLog): boolean {
  for (const steps = checkChangeLog(log); ;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

test('history returns the old row of every update', () => {
  const shared = fc.oneof(fc.nat(70), fc.nat(12_000)).map((length) => 'ab'.repeat(length).slice(length));
  const middles = fc.array(fc.stringMatching(/^[abc]{0,3}$/), { minLength: 2 });
  fc.assert(
    fc.property(shared, middles, shared, fc.array(fc.boolean()), (start, changing, end, expires) => {
      const texts = changing.map((middle) => start + middle + end);
      const log = historyOf(texts, expires);
      const olds = [...changesOf(log)].slice(1).map(({ before }) => before);
      expect(olds.map((row) => [row?.version, row?.cell(1), row?.expiresAt !== undefined])).toEqual(
        texts.slice(0, -1).map((text, i) => [i + 3, text, expires[i] === true]),
      );
      expect(isIntact(log)).toBe(true);
    }),
  );
});

const padded = (middle: string): string => `${'x'.repeat(100)}${middle}${'y'.repeat(100)}`;

test('a small update takes less memory than a rewrite, but counts the same', () => {
  const small = historyOf([padded('a'), padded('b')]);
  const whole = historyOf([padded('a'), padded('b').toUpperCase()]);
  expect(whole.open.length - small.open.length).toBeGreaterThan(190);
  expect(small.version2Bytes).toBe(whole.version2Bytes);
});

test('any flipped bit of a difference is found', () => {
  const log = historyOf([padded('a'), padded('b')]);
  const { bytes } = log.open.block;
  const keyLengthAt = historyOf([padded('a')]).open.length + 34;
  for (let bit = 8 * keyLengthAt; bit < 8 * log.open.length; bit++) {
    bytes[bit >> 3] ^= 1 << (bit & 7);
    expect(isIntact(log), `bit ${bit}`).toBe(false);
    bytes[bit >> 3] ^= 1 << (bit & 7);
  }
  expect(isIntact(log)).toBe(true);
});

function rowOf(cells: string, expiresAt: number | undefined) {
  const record = new RowRecord();
  record.begin(1, expiresAt).codeUnits(cells);
  return record.view();
}

test('knowing some of the shared cells does not change a difference', () => {
  const [middle, expiry] = [fc.stringMatching(/^[ab]{0,12}$/), fc.constantFrom(undefined, 5, 6)];
  const side = fc.tuple(middle, expiry);
  fc.assert(
    fc.property(fc.nat(50), fc.nat(50), side, side, (head, tail, ...sides) => {
      const [before, after] = sides.map(([text, time]) => rowOf('a'.repeat(head) + text + 'a'.repeat(tail), time));
      const [known, unknown] = [{ head, tail }, undefined].map((shared) => {
        const [bytes, savedBytes] = [Buffer.alloc(160), compareRows(before, after, shared)];
        if (savedBytes > 0) writeDifference(new DataView(bytes.buffer), 0, before);
        return [savedBytes, bytes.toString('hex')];
      });
      expect(known).toEqual(unknown);
    }),
    { seed: 1, numRuns: 1_000 },
  );
});
