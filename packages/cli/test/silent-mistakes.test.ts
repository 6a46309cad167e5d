import { writeFileSync } from 'node:fs';
import { createToken, generateSigningKey } from '@kimberlite/auth';
import { expect, test } from 'vitest';
import { parseMoment } from '../src/target-flags.ts';
import { useCluster } from './cluster-fixture.ts';
import { run } from './harness.ts';

const { cli, exec, createTable, rows, path } = useCluster();

test('a command after -- runs', async () => {
  const { code, err } = await run(['--', 'config']);
  expect([code, err]).toEqual([2, expect.stringContaining('check')]);
});

test.each(['2026-02-30', '2026-04-31T12:00Z', '2025-02-29T00:00'])('%s is no date', async (date) => {
  const { code, err } = await run(['inspect', 'commands', 'archive', '--since', date]);
  expect([code, err]).toEqual([2, expect.stringContaining(date)]);
});

test.each([
  ['00Z', 999],
  ['00.123Z', 123_999],
  ['00.1234Z', 123_499],
  ['00.123456Z', 123_456],
  ['00.123456789+00:00', 123_456],
])('--at with the seconds %s includes nothing after microsecond %i', (seconds, timestamp) => {
  expect(parseMoment(`1970-01-01T00:00:${seconds}`)).toEqual({ type: 'timestamp', timestamp });
});

test.each(['--id', '--subject'])('token revoke applies each repeated %s', async (flag) => {
  expect((await cli(['token', 'revoke', flag, 'a', flag, 'b'])).code).toBe(0);
  const { out } = await cli(['query', '{"tenantId":0,"table":"$revocations","select":["value"]}', '--json']);
  expect(JSON.parse(out).rows).toEqual([{ value: 'a' }, { value: 'b' }]);
});

test.each(['use 1 clinic', 'use 1 # the clinic'])('`%s` selects the tenant', async (use) => {
  await createTable({ id: 'int' });
  const { code } = await cli(['repl'], { stdin: `${use}\ninsert t {"id":1}\n` });
  expect([code, await rows()]).toEqual([0, [{ id: 1 }]]);
});

test('describe shows a nested default as JSON, not as a string', async () => {
  await createTable({ id: 'int', tags: { type: 'json', default: ['a'] } });
  expect((await cli(['describe', 't'])).out).toMatch(/tags +json +no +\["a"\]/);
});

test.each(['use two', 'use 2 3', 'use'])('after `%s`, a script does not go on in the previous tenant', async (use) => {
  await createTable({ id: 'int' });
  const { code } = await cli(['repl', '--tenant', '1'], { stdin: `${use}\ninsert t {"id":1}\n` });
  expect([code, await rows()]).toEqual([1, []]);
});

test.each(['table u id:int id:text', 'table u id:int n:text:unique'])('`%s` creates no table', async (statement) => {
  await createTable({ id: 'int' });
  const { code, err } = await cli(['repl', '--tenant', '1'], { stdin: statement });
  expect([code, err]).toEqual([1, expect.stringContaining('NotUnderstood')]);
});

test("a command without --tenant uses the token's", async () => {
  await exec({ type: 'CreateTenant', name: 'one' }, { type: 'CreateTenant', tenantId: 7, name: 'seven' });
  const token = await createToken({ key: generateSigningKey().privateKey, role: 'write', tenantId: 7, ttlMs: 60_000 });
  const options = { env: { KIMBERLITE_TOKEN: token } };
  await cli(['schedule', 'later', '--after-ms', '99999', '{"type":"Publish","topic":"news","message":1}'], options);
  expect((await cli(['cancel', 'later', '--tenant', '7'])).out).toContain('true');
});

test('config check names a machine module that does not load', async () => {
  const config = { clusterId: 'a'.repeat(32), replica: 0, dataDir: 'd', replicas: ['127.0.0.1:1'], machine: 'gone.js' };
  writeFileSync(path('node.json'), JSON.stringify(config));
  const { code, out } = await run(['config', 'check', path('node.json')]);
  expect([code, out]).toEqual([0, expect.stringContaining('gone.js')]);
});

test.each([
  [{ dataDir: '${DATA:-/var}/node' }, 0, 'dataDir contains ${DATA}'],
  [{ replicas: ['127.0.0.1:${PORT}'] }, 1, 'replicas contains ${PORT}'],
])('config check warns of the placeholder in %j', async (values, exitCode, warning) => {
  const config = { clusterId: 'a'.repeat(32), replica: 0, dataDir: 'd', replicas: ['127.0.0.1:1'], ...values };
  writeFileSync(path('node.json'), JSON.stringify(config));
  const { code, out, err } = await run(['config', 'check', path('node.json')]);
  expect([code, out + err]).toEqual([exitCode, expect.stringContaining(`warning: ${warning}`)]);
});
