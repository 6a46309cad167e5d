import { expect, test } from 'vitest';
import { ArchiveWarnings } from '../src/backup/archive-warnings.ts';
import { BackupRecords } from '../src/storage/backup-records.ts';

const [minute, day] = [60_000, 86_400_000];

function watched() {
  const records = new BackupRecords({
    directory: null,
    cluster: 'c',
    holdBytes: () => undefined,
    logger: { write() {} },
  });
  const host = { archiveHold: { sizeBytes: 0, bytesMax: 1 }, inspect() {}, inspectLog() {} };
  const warnings = new ArchiveWarnings(records, () => host);
  const startMs = Date.now();
  const codesAt = (ms: number) => warnings.current(startMs + ms).map(({ code }) => code);
  const report = (ms: number, expiryMs: number, id = 'a', op = 1) => {
    records.noteArchive({ id, location: id, op, isStopped: false, tokenExpiresAtMs: startMs + expiryMs }, startMs + ms);
    return codesAt(ms);
  };
  return { records, codesAt, report };
}

test('an archiver that was killed is missed after a minute', () => {
  const { report, codesAt } = watched();
  report(0, 30 * day);
  expect([codesAt(minute / 2), codesAt(minute)]).toEqual([[], ['archiver-stopped']]);
});

test('a token is due two weeks before it expires, until it is replaced', () => {
  const { report } = watched();
  expect(report(15 * day, 30 * day)).toEqual([]);
  expect(report(17 * day, 30 * day)).toEqual(['archiver-token-expiring']);
  expect(report(18 * day, 400 * day)).toEqual([]);
});

test('short tokens that a program renews are due only when it is late', () => {
  const { report } = watched();
  report(0, 60 * minute);
  expect(report(40 * minute, 100 * minute)).toEqual([]);
  expect(report(95 * minute, 100 * minute)).toEqual(['archiver-token-expiring']);
});

test('the log is held for the archive that is furthest behind', () => {
  const { records, report } = watched();
  report(0, day, 'a', 5);
  report(0, day, 'b', 9);
  expect(records.afterOp).toBe(5);
  records.retire('a');
  expect([records.afterOp, records.isRetired]).toEqual([9, false]);
});
