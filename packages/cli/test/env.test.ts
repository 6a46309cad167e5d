import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { parseSecrets } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { promptHidden } from '../src/env/hidden-prompt.ts';
import { run } from './harness.ts';

function cluster() {
  const directory = directoryForTest();
  const path = join(directory, 'secrets.env');
  writeFileSync(join(directory, 'cluster.yaml'), '');
  writeFileSync(path, 'BETTER_AUTH_SECRETS=1:first', { mode: 0o600 });
  return {
    path,
    env: (args: string, stdin?: string | Uint8Array) =>
      run(['env', ...args.split(' '), '--cluster', '.'], { directory, stdin }),
    values: () => Object.fromEntries(parseSecrets(readFileSync(path, 'utf8')).values),
  };
}

test('takes values from each source, and lists only names', async () => {
  const { env, values, path } = cluster();
  await env('set A --stage', ' $a\\ \n');
  await env('set B --stage', 'two\r\nlines\n');
  await env('set C --file - --stage', 'exact\n');
  await env('set D --generate --stage');
  expect((await env('set --from - --stage', 'export E="1\\n2"\nNODE_ENV=development')).err).toContain('NODE_ENV');
  await env('set F --from - --stage', Buffer.from('\ufeffF=é\r\nG=1', 'utf16le'));
  await env('unset BETTER_AUTH_SECRETS --force --stage');
  expect(values()).toEqual({
    A: ' $a\\ ',
    B: 'two\r\nlines\n',
    C: 'exact\n',
    D: expect.stringMatching(/^.{43}$/),
    E: '1\n2',
    F: 'é',
  });
  expect((await env('list')).out).toBe('A\nB\nC\nD\nE\nF\n');
  expect(statSync(path).mode & 0o077).toBe(0);
});

test.each([
  ['set A=hunter2', '', 'no value'],
  ['set A hunter2', '', 'no value'],
  ['set hunter2!', '', 'only letters'],
  ['set A --file hunter2', '', 'ENOENT'],
  ['set A', '\n', 'empty'],
  ['set A', 'hunter2\0', 'not text'],
  ['set A', Buffer.from('hunter2\xe9', 'latin1'), 'not UTF-8'],
  ['set A', 'hunter2'.repeat(20_000), 'the limit'],
  ['set KIMBERLITE_DATA_DIR', 'hunter2', 'settings'],
  ['set --from -', 'hunter2', 'lacks a variable'],
  ['set BETTER_AUTH_SECRETS --force', 'hunter2', 'the form'],
  ['set BETTER_AUTH_ACCEPTED_SECRET', 'hunter2', 'at least 16'],
  ['set BETTER_AUTH_SECRETS', '1:hunter2', 'second factors'],
  ['unset BETTER_AUTH_SECRETS', '', 'second factors'],
])('refuses `%s` without showing the value (%#)', async (args, stdin, reason) => {
  const { env, values } = cluster();
  const { code, out, err } = await env(`${args} --stage --json`, stdin);
  expect([code > 0, err]).toEqual([true, expect.stringContaining(reason)]);
  expect(out + err).not.toContain('hunter2');
  expect(values()).toEqual({ BETTER_AUTH_SECRETS: '1:first' });
});

test.each([
  [['no\x15a🔑\x7f', '\x1b[D', 'b\r'], 'ab\n'],
  [['pasted\r', 'key\r'], 'pasted\nkey\n'],
  [['a\x03'], 'Nothing was changed.'],
])('the prompt reads %j unseen', async (chunks, expected) => {
  const events = [];
  const input = Object.assign(new PassThrough(), { setRawMode: (isRaw) => (events.push(isRaw), input) });
  const answer = promptHidden(input, (text) => events.push(text), '?').catch(({ message }) => message);
  for (const chunk of chunks) input.emit('data', chunk);
  expect([await answer, events]).toEqual([expected, [true, '?', false, '\n']]);
});
