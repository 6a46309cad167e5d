import { expect, test } from 'vitest';
import { ArchiveWarnings } from '../src/backup/archive-warnings.ts';
import { describeBackups, noteArchiver } from '../src/backup/archiver-reports.ts';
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
  /** A report of an archiver that takes turns. */
  const send = (ms: number, archiver: string, numbers: object, texts = {}, expiryMs = 700 * day) => {
    const query = new URLSearchParams({ id: '0'.repeat(16), location: 's3://b', store: 's', archiver, ...texts });
    return noteArchiver(records, numbers, query, startMs + expiryMs, startMs + ms);
  };
  return { records, codesAt, report, send };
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

test('a displaced archiver changes nothing while its successor reports', () => {
  const { records, send } = watched();
  send(0, 'b', { op: 9, generation: 2 });
  expect(send(1, 'a', { op: 5, generation: 1, stopped: 1 })).toBe('displaced');
  expect([records.afterOp, describeBackups(records, Date.now()).archives[0].archiver]).toEqual([9, 'b']);
  expect(send(2 * minute, 'a', { op: 5, generation: 1 })).toBe('noted');
  expect(send(2 * minute, 'c', { op: 5, generation: 0 }, { store: 'begun-again' })).toBe('noted');
});

test('a handover draws no warning, but a missing successor or standby does', () => {
  const { codesAt, send } = watched();
  send(0, 'a', { op: 1, generation: 1, stopped: 1 });
  expect([codesAt(minute / 2), codesAt(minute)]).toEqual([[], ['archiver-stopped']]);
  send(6 * minute, 'a', { op: 1, generation: 2 });
  expect(codesAt(6 * minute)).toEqual(['archiver-alone']);
  send(6 * minute, 'b', { standby: 1 });
  expect(codesAt(6 * minute)).toEqual([]);
});

test('a backup of unsent ops draws a warning until it is gone', () => {
  const { codesAt, send } = watched();
  send(0, 'b', { standby: 1 }, { unsent: '/spool/kimberlite-unsent-1' });
  expect(codesAt(0)).toEqual(['archiver-unsent']);
  send(1, 'b', { standby: 1 });
  expect(codesAt(1)).toEqual([]);
});

test("the mark of a replaced cluster draws a warning, until that location's archiver finds it lifted", () => {
  const { codesAt, send } = watched();
  send(0, 'b', { standby: 1, replacedAtMs: 1e16 }, { replacedBy: 'f'.repeat(32) });
  expect(codesAt(0)).toEqual([]);
  send(0, 'b', { standby: 1, replacedAtMs: 1 }, { replacedBy: 'f'.repeat(32) });
  send(1, 'b', { standby: 1 });
  send(1, 'c', { standby: 1 }, { replacedBy: '', location: 's3://other' });
  expect(codesAt(day)).toEqual(['cluster-replaced']);
  send(2, 'b', { standby: 1 }, { replacedBy: '' });
  expect(codesAt(2)).toEqual([]);
});

test("a standby's token and problems draw warnings, and it holds no log", () => {
  const { records, codesAt, send } = watched();
  send(0, 'b', { standby: 1 }, { problem: 'refused' });
  expect([codesAt(0), records.afterOp]).toEqual([['archiver-problem'], null]);
  send(671 * day, 'b', { standby: 1 });
  expect(codesAt(671 * day)).toEqual(['archiver-token-expiring']);
});

test.each([
  [{ verifyWithinMs: 1 }, {}, []],
  [{ verifyWithinMs: 0 }, {}, ['archive-unverified']],
  [{ verifyWithinMs: 1, verifiedAgeMs: 0 }, { damage: 'a file' }, ['archive-damaged']],
  [{ archiveAgeMs: 6 * minute, uploadEveryMs: 1000 }, {}, ['archive-behind']],
  [{ archiveAgeMs: 6 * minute, uploadEveryMs: 10 * minute }, {}, []],
])('a report of %o and %o warns of %o', (numbers, texts, codes) => {
  const { codesAt, send } = watched();
  send(0, 'a', { op: 1, ...numbers }, texts);
  expect(codesAt(0)).toEqual(codes);
});
