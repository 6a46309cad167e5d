import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describeInstallation } from '@kimberlite/node';
import type { ReplicaRow } from '@kimberlite/tooling';
import { expect, onTestFinished, test } from 'vitest';
import { logEventOf } from '../src/sysdump/log-event.ts';
import { eventsPerLevelMax, logTailBytes, readLog } from '../src/sysdump/read-log.ts';
import { shareableChecks, shareableEvents, shareableStatus, withoutCredentials } from '../src/sysdump/shareable.ts';

const time = '2026-01-02T03:04:05.678Z';
const line = (msg: string, fields: object = {}): string => JSON.stringify({ level: 'warn', time, msg, ...fields });

function read(contents: string | Uint8Array) {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-sysdump-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'node.log'), contents);
  return readLog(join(directory, 'node.log'));
}

test.each([
  ['an unknown message', line('row PLANTED is a duplicate')],
  ['the end of a known message', line('this replica is quarantined: a row of table PLANTED', { own: 'PLANTED' })],
  ['text fields', line('access denied', { reason: 'PLANTED', subject: 'PLANTED', op: 'PLANTED', code: 'a PLANTED' })],
  ['the name of a field', line('stopped', { PLANTED: 1 })],
  ['a number that a client chose', line('admin action authorized', { key: 424_242 })],
  ['an alert that begins like a known message', line('SIGPLANTED: stopping', { alert: 'MachineFailed' })],
  ['a word that resembles a system error', line('unexpected error: EPLANTED')],
  [
    'an error message that resembles a stack',
    line('unexpected error: x\n    at PLANTED (a.js:1:1)', { stack: 'Error: x\n    at PLANTED (a.js:1:1)' }),
  ],
])('a log event omits %s', (_, text) => {
  expect(logEventOf(text)).toMatchObject({ level: 'warn', time });
  expect(JSON.stringify(logEventOf(text))).not.toMatch(/PLANTED|424242/);
});

test.each(['scrub-schedule', 'progress-log', 'sync-progress'])('the messages of %s are kept', (name) => {
  const source = readFileSync(new URL(`../../host/src/monitors/${name}.ts`, import.meta.url), 'utf8');
  const messages = [...source.matchAll(/(?:\('(?:info|warn|error)',|message =) '([^']+)'/g)].map(([, text]) => text);
  expect(messages).not.toEqual([]);
  expect(messages.filter((text) => logEventOf(line(text)).msg === '(omitted)')).toEqual([]);
});

test('a log event keeps its pack, its segment and the bytes fetched', () => {
  const fields = { file: 'pack-000000000007.pack', segment: 'ab'.repeat(16), fetchedBytes: 5 };
  expect(logEventOf(line('damage found and repaired', fields))).toMatchObject(fields);
  expect(logEventOf(line('stopped', { segment: 'PLANTED' }))).not.toHaveProperty('segment');
});

test('packs are listed after the other files of a node', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'kimberlite-sysdump-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const own = ['superblock', 'unfinished-pack-000000000002.pack', 'pack-000000000001.pack'];
  for (const name of [...own, 'PLANTED.pack']) writeFileSync(join(dataDir, name), '');
  const { dataDirectory } = await describeInstallation({ dataDir });
  expect(dataDirectory).toMatchObject({ files: own.map((name) => ({ name })), otherFiles: 1 });
});

test('a fatal error keeps its system error and its frames', () => {
  const stack = 'Error: EIO\n    at Log.sync (file:///opt/my app/main.js:10:5)\n    at node:internal/fs:3:1';
  expect(logEventOf(line('the replica cannot continue: /data/superblock: EIO', { stack, view: 3 }))).toEqual({
    level: 'warn',
    time,
    view: 3,
    msg: 'the replica cannot continue …',
    systemError: 'EIO',
    stack: ['Log.sync (main.js:10:5)', '<anonymous> (fs:3:1)'],
  });
});

test.each([
  ['journalctl', `Jan 02 03:04:05 db-0 kimberlite[7]: ${line('stopped')}\n`],
  ['journalctl -o json', JSON.stringify({ MESSAGE: line('stopped') })],
  ["Docker's log file", JSON.stringify({ log: `${line('stopped')}\n`, stream: 'stderr' })],
  ['PowerShell', Buffer.from(`\ufeff${line('stopped')}\r\n`, 'utf16le')],
])('a log from %s is read', async (_, contents) => {
  expect(await read(contents)).toMatchObject({ otherLines: 0, events: [{ msg: 'stopped' }] });
});

test("V8's out-of-memory message becomes an event", () => {
  const text = 'FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory';
  expect(logEventOf(text)).toEqual({ level: 'error', msg: 'JavaScript heap out of memory' });
});

test('other lines are only counted', async () => {
  const others = ['PLANTED', '{"id":"PLANTED"}', '{"msg":"cut', 'null', '} {', line('x', { level: 1 })];
  expect(await read(others.join('\n'))).toEqual({ file: 'node.log', otherLines: 6, events: [] });
});

test('a long log keeps its end, and a flood of warnings displaces no error', async () => {
  const flood = Array.from({ length: eventsPerLevelMax + 1 }, (_, op) => line('access denied', { op }));
  const lines = [
    line('log recovered'),
    'x'.repeat(logTailBytes),
    line('unexpected error', { level: 'error' }),
    ...flood,
  ];
  const { events } = await read(lines.join('\n'));
  expect(events).toHaveLength(eventsPerLevelMax + 1);
  expect(events.slice(0, 2)).toMatchObject([{ msg: 'unexpected error' }, { op: 1 }]);
});

test('status, health checks and events lose the texts that can quote data', () => {
  const divergence = { cause: 'memory', op: 4, own: 'a row of table PLANTED', majority: 'ab' };
  const warnings = [{ code: 'token-keys-reload-failed', message: 'PLANTED' }];
  const status = shareableStatus({ reachable: true, divergence, warnings, added: 'PLANTED' } as unknown as ReplicaRow);
  expect(status).toMatchObject({ divergence: { op: 4, majority: 'ab' }, warnings: ['token-keys-reload-failed'] });
  expect(JSON.stringify(status)).not.toContain('PLANTED');
  const checks =
    '[+]log ok\n[-]process PLANTED\n[-]replica is in quarantined: PLANTED\n[-]peers reaches 1 of 3\nPLANTED';
  expect(shareableChecks(checks)).toEqual([
    '[+]log ok',
    '[-]process',
    '[-]replica is in quarantined',
    '[-]peers reaches 1 of 3',
  ]);
  const event = {
    sequence: 1,
    timeMs: 0,
    kind: 'warning',
    level: 'warn',
    message: 'Warning heap-full: PLANTED',
  } as const;
  expect(shareableEvents({ replica: 0, events: [event] })).toMatchObject([{ message: 'Warning heap-full' }]);
});

test('URLs keep only their origin, and tokens are removed', () => {
  const text = 'at wss://:p@ss@db-0:7001/key?token=1 and http://[::1]:80 with eyJhbGciOiJFZERTQSJ9.e30.c2ln';
  expect(withoutCredentials(text)).toBe('at wss://db-0:7001 and http://[::1]:80 with [token]');
});
