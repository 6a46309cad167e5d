import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { applicationPreload } from '../src/stage/repeat-preload.ts';

// Reports one request of a started action, as undici does.
const action = `
const job = { name: 'charge', runId: 'a', startedAt: 1, attempt: 1 };
(() => {})[Symbol.for('kimberlite.run')] = () => ({ job });
const request = { method: 'POST', origin: 'https://pay.example', path: '/charges?secret=1' };
request.headers = JSON.parse(process.argv[2]);
require('node:diagnostics_channel').channel('undici:request:create').publish({ request });
`;

test.each([
  { form: 'a list', headers: ['accept', '*/*', 'Idempotency-Key', 'k1'], key: 'k1' },
  { form: 'one text, as before version 6', headers: 'accept: */*\r\nIdempotency-Key: k1\r\n', key: 'k1' },
  { form: 'a text without a key', headers: 'accept: */*\r\n', key: null },
])("a drill notes an action's request if undici's headers are $form", ({ headers, key }) => {
  const directory = directoryForTest();
  const [runs, preload, main] = ['runs', 'preload.cjs', 'action-process.js'].map((name) => join(directory, name));
  mkdirSync(runs);
  writeFileSync(preload, applicationPreload([], runs));
  writeFileSync(main, action);
  // The last argument names the process that runs repeats, which has no pipe to replace.
  execFileSync(process.execPath, ['--require', preload, main, JSON.stringify(headers), '', 'repeats']);
  const events = readdirSync(runs).map((name) => JSON.parse(readFileSync(join(runs, name), 'utf8')));
  expect(events).toMatchObject([{ type: 'sent', request: 'POST https://pay.example/charges', key }]);
});
