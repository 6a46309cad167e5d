import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { archivers } from '../src/cluster/archivers.ts';
import { copiedTo } from '../src/cluster/copied-files.ts';
import { DraftDirectory } from '../src/cluster/draft.ts';
import { controlOf } from '../src/cluster/host-control.ts';
import { packages } from '../src/cluster/packages.ts';
import { clearHost } from '../src/cluster/vacate.ts';
import { type Host, layout } from '../src/hosts/index.ts';
import { generatedNote } from '../src/hosts/units.ts';
import { localSsh, scratch } from './local-ssh.ts';

const messages = { info: () => {}, warn: () => {} };

/** A host whose Kimberlite paths lie below `root`, and whose privileged programs only note their arguments. */
function hostInScratch() {
  const [root, bin] = [scratch(), scratch()];
  for (const name of ['systemctl', 'chown', 'runuser', 'getent', 'sync'])
    writeFileSync(join(bin, name), `#!/bin/sh\necho ${name} "$@" >> "${root}/calls"\n`, { mode: 0o755 });
  const local = localSsh(`export PATH="${bin}:$PATH"; exec sh -c "$command"`).host('db-0');
  const moved = (word: string): string =>
    word.replace(/^(?=\/(etc|opt|var\/lib)\/kimberlite)/, root).replaceAll('~root', root);
  const host: Host = { ...local, run: (command, options) => local.run(command.map(moved), options) };
  return { host, root, calls: () => readFileSync(join(root, 'calls'), 'utf8') };
}

function hostWithArchiver(environment: string) {
  const { host, root, calls } = hostInScratch();
  const key = join(root, layout.archiver.configDirectory, 'backup.key');
  mkdirSync(root + layout.archiver.configDirectory, { recursive: true });
  writeFileSync(root + layout.archiver.environment, environment);
  writeFileSync(key, 'the only copy');
  return { host, key, calls };
}

describe.runIf(process.platform === 'linux')('on a host', () => {
  test.each([
    ["keeps an operator's", 'ARCHIVE=/backups', true],
    ['clears its own', generatedNote, false],
  ])('the removal of a member %s archiver and key', async (_, environment, isKept) => {
    const { host, key, calls } = hostWithArchiver(environment);
    await clearHost(host, '/var/lib/kimberlite/node-0', messages);
    expect([existsSync(key), !calls().includes(layout.archiver.unit)]).toEqual([isKept, isKept]);
  });

  test('the removal of a member deletes only the files that `up` wrote, and names the others', async () => {
    const { host, key } = hostWithArchiver(generatedNote);
    const [etc, warnings] = [join(key, '../../kimberlite'), []];
    mkdirSync(etc);
    const directory = new DraftDirectory(scratch());
    const put = (folder: string, text: string, ...names: string[]): void => {
      for (const name of names) writeFileSync(join(folder, name), text);
    };
    put(directory.path, 'original', 'copied.pem', 'acme-ca.pem', 'node-0-key.pem', 'node-1-key.pem', 'node-3-key.pem');
    directory.retire('node', ['node-0-key.pem', 'node-3-key.pem']);
    put(etc, 'before a renewal', 'node.yaml', 'secrets.env', 'copied.pem', 'node-0-key.pem');
    put(etc, 'original', 'node-3-key.pem');
    const own = ['acme-ca.pem', 'node-1-key.pem', 'node-9.pem', 'own.pem', 'webhook.url'];
    put(etc, 'the only copy', ...own, '../kimberlite-archiver/former.key');
    const config = { tlsCert: 'copied.pem', tlsKey: 'node-0-key.pem', webhookFile: 'webhook.url' };
    const copied = await copiedTo(controlOf(host), directory, config);
    await clearHost(host, '/var/lib/kimberlite/node-0', { ...messages, warn: (text) => warnings.push(text) }, copied);
    expect([readdirSync(etc), readdirSync(join(key, '..'))]).toEqual([own, ['former.key']]);
    expect(warnings).toEqual([expect.stringMatching(/former\.key.*own\.pem/)]);
  });

  test('a directory that lacks the backup key fetches it before the archivers are removed', async () => {
    const { host } = hostWithArchiver(generatedNote);
    const directory = new DraftDirectory(scratch());
    await archivers.prepare({ directory, spec: {}, members: [{ host, facts: {} }], messages });
    expect(directory.read('backup.key')).toBe('the only copy');
  });

  test("the packages' installer does not own the parent of the directory that root then publishes", async () => {
    const { host, calls } = hostInScratch();
    const withNode: Host = {
      ...host,
      run: async (command, options) =>
        command.at(-1) === layout.node.unit
          ? { code: 0, stdout: '/nonexistent/node\t/nonexistent/node\tv26.0.0\n', stderr: '' }
          : host.run(command, options),
    };
    const members = [{ host: withNode, facts: {} }];
    const [step] = await packages.plan({ spec: { packages: ['sharp'] }, members, newcomers: [], reached: [] });
    await step.apply();
    expect(calls()).toMatch(/^chown -R kimberlite-npm \S+\/new \S+\/home$/m);
  });
});
