import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { dirname, join } from 'node:path';
import { printableMessage } from '@kimberlite/tooling';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { adoptBuild, buildFrom, installBuild, installedIn, removeInstalled } from '../src/hosts/builds.ts';
import { Envelope, loginCommand } from '../src/hosts/envelope.ts';
import { chooseNode } from '../src/hosts/find-node.ts';
import {
  digestOf,
  fileStates,
  type Host,
  layout,
  readFile,
  runChecked,
  script,
  unitFiles,
  writeFile,
} from '../src/hosts/index.ts';
import { carriedLines } from '../src/hosts/units.ts';
import { localSsh, scratch } from './local-ssh.ts';

const pieces = [...`'"\\\n\r\t $\`;&|<>(){}*?!#~%=-aé😀`, '$(echo x)', '$nl', '\\n', '\u0001', '\u0081', '\u007f'];
const text = fc.string({ unit: fc.constantFrom(...pieces) });
const mine = { owner: String(userInfo().uid), group: String(userInfo().gid), mode: 0o640 };

/** Delivers half of each input, as a cut connection does. */
const cutting = (host: Host): Host => ({
  ...host,
  run: (command, { input = '' } = {}) => host.run(command, { input: input.slice(0, input.length / 2) }),
});

describe.runIf(process.platform === 'linux')('on a host', () => {
  test('arguments and input stay text, and the output of login scripts is left out', async () => {
    const host = localSsh('printf hello; printf oops >&2; sh -c "$command"; echo bye; echo bye >&2').host('db-0');
    const property = fc.asyncProperty(
      fc.array(text, { minLength: 8 }),
      text,
      fc.nat(255),
      async (words, input, code) => {
        const result = await host.run(script(`printf '%s/' "$@"; cat >&2; exit ${code}`, ...words), { input });
        expect(result).toEqual({ code, stdout: `${words.join('/')}/`, stderr: input });
      },
    );
    await fc.assert(property, { seed: 1, numRuns: 25 });
  });

  test('input that a command leaves unread does not run, and its exit code 255 is its own', async () => {
    const input = 'echo ran\n'.repeat(100_000);
    expect(await localSsh().host('db-0').run(script('exit 255'), { input })).toEqual({
      code: 255,
      stdout: '',
      stderr: '',
    });
  });

  test('a command that arrives in part does not run', () => {
    const file = join(scratch(), 'ran');
    const [, line] = new Envelope(['touch', file]).header.split('\n');
    expect(() => execFileSync('sh', ['-c', loginCommand], { input: line })).toThrow('Command failed');
    expect(existsSync(file)).toBe(false);
  });

  test.each(['-oProxyCommand=true', 'me@-oProxyCommand=true', 'a b', 'a;b', '$(a)', 'a\n', ''])(
    '%j is no host',
    (name) => {
      expect(() => localSsh().host(name)).toThrow("is not a host's name");
    },
  );

  test.each([
    ['Host key verification failed.', 'HostRefused', 'Run `ssh db-0` once'],
    ['REMOTE HOST IDENTIFICATION HAS CHANGED!\nHost key verification failed.', 'HostRefused', 'ssh-keygen -R'],
    ['me@db-0: Permission denied (publickey).', 'HostRefused', 'ssh-add'],
    ['ssh: connect to host db-0 port 22: No route to host', 'HostUnreachable', 'No route to host'],
  ])('explains %j', async (output, code, part) => {
    const run = localSsh(`echo '${output}' >&2; exit 255`).host('db-0').run(['true']);
    await expect(run).rejects.toMatchObject({ report: { code, message: expect.stringContaining(part) } });
  });

  test('explains a sudo that wants a password', async () => {
    const host = localSsh(undefined, 'echo "sudo: a password is required" >&2; exit 1').host('db-0');
    await expect(host.run(['true'])).rejects.toThrow('NOPASSWD');
  });

  test('a silent host and a command that hangs both time out', async () => {
    await expect(localSsh('exec sleep 60').host('db-0').run(['true'], { timeoutMs: 50 })).rejects.toThrow('no answer');
    const host = localSsh().host('db-0');
    await host.run(['true']);
    await expect(host.run(['sleep', '60'], { timeoutMs: 100 })).rejects.toThrow('within 0.1 s');
  });

  test("an error escapes the host's text, and leaves out its standard output", async () => {
    const run = runChecked(localSsh().host('db-0'), 'try', script(`echo secret; printf 'a\\033[2J' >&2; exit 1`));
    expect(await run.catch(printableMessage)).toBe('Could not try on db-0: a\\u001b[2J');
  });

  test('a file is replaced completely or not at all, whatever its name', async () => {
    const host = localSsh().host('db-0');
    const path = join(scratch(), `${pieces.join('')}\n`, `-${pieces.join('')}\n`);
    expect(await readFile(host, path)).toBeUndefined();
    await writeFile(host, { path, content: '', ...mine });
    expect(await readFile(host, path)).toBe('');
    await writeFile(host, { path, content: 'old\n\n', ...mine });
    await expect(writeFile(cutting(host), { path, content: 'newer!', ...mine })).rejects.toThrow('incomplete');
    expect(await readFile(host, path)).toBe('old\n\n');
    expect(readdirSync(dirname(path))).toHaveLength(1);
    const states = await fileStates(host, [`${path}x`, path]);
    expect([...states]).toMatchObject([[path, { digest: digestOf('old\n\n'), mode: 0o640 }]]);
  });

  test('a build is adopted without the keys beside it, copied completely or not at all, and removed', async () => {
    const [host, checkout, first, second] = [localSsh().host('db-0'), scratch(), scratch(), scratch()];
    const id = '0.5.0-manual';
    mkdirSync(join(checkout, 'dist'));
    for (const name of ['dist/a.js', 'ca-key.pem']) writeFileSync(join(checkout, name), name, { mode: 0o600 });
    await adoptBuild(host, id, checkout, first);
    const build = buildFrom(host, id, first);
    await expect(installBuild(cutting(host), build, second)).rejects.toThrow('incomplete');
    expect(await installedIn(host, second)).toEqual([]);
    await installBuild(host, build, second);
    await installBuild(host, build, second);
    expect(readdirSync(join(second, id))).toEqual(['dist']);
    expect(readFileSync(join(second, id, 'dist/a.js'), 'utf8')).toBe('dist/a.js');
    expect(statSync(join(second, id, 'dist/a.js')).mode & 0o777).toBe(0o644);
    await removeInstalled(host, second, [id]);
    expect(readdirSync(second)).toEqual([]);
  });
});

test('Node.js must be recent, and within reach of the sandbox', () => {
  const old = { path: '/usr/bin/node', realPath: '/usr/bin/node', version: 'v24.16.0' };
  const hidden = { path: '/usr/local/bin/node', realPath: '/home/me/.nvm/node', version: 'v26.0.0' };
  const good = { path: '/opt/node/bin/node', realPath: '/opt/node/bin/node', version: 'v26.0.0' };
  expect(chooseNode('db-0', [old, hidden, good])).toBe(good);
  expect(() => chooseNode('db-0', [old, hidden])).toThrow('is v24.16.0. /home/me/.nvm/node is out of reach');
  expect(() => chooseNode('db-0', [{ ...good, version: '' }])).toThrow('lacks a library such as libatomic');
});

test.each([layout.node.unit, layout.archiver.unit])(
  'the drop-in of %s replaces each command that runs the CLI',
  (name) => {
    const [unit, dropIn] = unitFiles(name, { node: '/opt/node 100%/node', build: '0.6.0-abc' });
    const replaced = dropIn.content.match(
      /^(Exec\w+=)\n\1"\/opt\/node 100%%\/node" \/opt\/kimberlite-builds\/0.6.0-abc\//gm,
    );
    expect(replaced).toHaveLength(unit.content.match(/^Exec.*kimberlite/gm)?.length ?? -1);
  },
);

test("the drop-in repeats the operator's own commands before a start, but not itself", () => {
  const listing = [
    '# /etc/systemd/system/kimberlite.service\nExecStartPre=/dropped',
    '# /etc/systemd/system/kimberlite.service.d/override.conf\nExecStartPre=',
    'ExecStartPre=kimberlite config check node.yaml\nExecStartPre=mountpoint\\\n/data',
    '# /etc/systemd/system/kimberlite.service.d/zz-build.conf\nExecStartPre=\nExecStartPre=/earlier',
  ];
  expect(carriedLines(layout.node.unit, listing.join('\n'))).toEqual(['ExecStartPre=mountpoint /data']);
});
