import { X509Certificate } from 'node:crypto';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readUnverifiedToken } from '@kimberlite/auth';
import { dayMs } from '@kimberlite/auth/certificates';
import { configOfFile, writeNewFiles } from '@kimberlite/operations';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { prepareCredentials } from '../src/dev/credentials.ts';
import { planSecurity, planStart, wipe, writeCluster } from '../src/dev/layout.ts';
import { resolveEndpoints } from '../src/endpoints.ts';
import { run } from './harness.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'kimberlite-credentials-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const path = (...names: string[]) => join(root, ...names);
const read = (name: string) => readFileSync(path(name), 'utf8');
const cli = (words: string, ...more: string[]) => run([...words.split(' '), ...more], { directory: root });
const check = async (name: string) => JSON.parse((await cli('config check --json', path(name))).out);
const init = () => cli('init --hosts a.test,b.test,c.test --extra-hosts lb.test --out .');
const certificate = (name: string) => new X509Certificate(read(name));
const claimsOf = (token: string) => JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString());
const valid = { ok: true, problems: [] };
const failure = (code: number, text: string) => ({ code, out: '', err: expect.stringContaining(text) });

describe('init', () => {
  it.each(['127.0.0.1,127.0.0.1,127.0.0.1', 'DB.test., bücher.test,[FD00:0::1],fd00::2,10.0.0.1'])(
    'lists all the files that each of %s needs',
    async (hosts) => {
      const { nodes } = JSON.parse(
        (await cli('init --json --out all --base-port 8001 --data-dir', 'a: #b', '--hosts', hosts)).out,
      );
      expect(nodes).toHaveLength(hosts.split(',').length);
      for (const { replica, files } of nodes)
        for (const name of files) cpSync(path('all', name), path(`${replica}`, name));
      rmSync(path('all'), { recursive: true });
      for (const { replica } of nodes) expect(await check(`${replica}/node-${replica}.yaml`)).toEqual(valid);
      expect(configOfFile(path('2/node-2.yaml'))).toMatchObject({
        dataDir: path('2/a: #b/node-2'),
        client: { port: 8003 },
        peer: { port: 8013 },
        admin: { port: 8023 },
      });
    },
  );

  it.skipIf(process.platform === 'win32')('keeps secrets private', async () => {
    const { out } = await init();
    const secrets = readdirSync(root).filter((name) => /PRIVATE KEY|^eyJ/.test(read(name)));
    expect(secrets.map((name) => statSync(path(name)).mode & 0o777)).toEqual(Array(6).fill(0o600));
    expect(out).not.toContain(read('admin.token').trim());
  });

  it('binds the admin token to the cluster for the stated time', async () => {
    expect((await init()).out).toContain('for 30 days');
    const { sub, aud, exp, iat } = claimsOf(read('admin.token'));
    expect([sub, aud, Math.floor(exp - iat)]).toEqual([
      'admin',
      configOfFile(path('node-0.yaml')).clusterId,
      30 * 86_400,
    ]);
  });

  it('adds names and origins without locking out the dashboards', async () => {
    await cli('init --hosts a,b,c --out . --extra-hosts lb.test --allowed-origins https://app.test');
    expect(certificate('node-1.pem').checkHost('lb.test')).toBe('lb.test');
    expect(configOfFile(path('node-1.yaml'))).toMatchObject({
      allowedHosts: ['lb.test'],
      allowedOrigins: ['https://app.test', 'https://a:7021', 'https://b:7022', 'https://c:7023'],
    });
  });

  it.each([
    ['a,b', '3 or 5 hosts, not 2'],
    ...['c:7001', 'wss://c', '0.0.0.0', '::', '10.0.0.256', '3', '10.0.0.0/8', '*.c'].map((host) => [
      `a,b,${host}`,
      `"${host}"`,
    ]),
    ['a,b,c --allowed-origins app.test', 'not an origin'],
    ['a,b,c --cluster-id 12', '32 hex digits'],
  ])('refuses --hosts %s', async (words, message) => {
    expect(await cli(`init --out new --hosts ${words}`)).toEqual(failure(2, message));
    expect(readdirSync(root)).toEqual([]);
  });

  it('writes nothing if one file exists', async () => {
    writeFileSync(path('node-2.yaml'), 'mine');
    expect(await init()).toEqual(failure(1, 'Refusing to overwrite'));
    expect(readdirSync(root).map(read)).toEqual(['mine']);
  });

  it('removes its files if a later one fails', () => {
    const files = ['first', 'missing/second'].map((name) => ({ name, text: '', isSecret: false }));
    expect(() => writeNewFiles(root, files)).toThrow('ENOENT');
    expect(readdirSync(root)).toEqual([]);
  });
});

describe('cert', () => {
  beforeEach(async () => void (await init()));

  it('renews a certificate with the same names', async () => {
    await cli('cert create --config node-1.yaml --out new');
    expect(certificate('new/node-1.pem').subjectAltName).toBe(certificate('node-1.pem').subjectAltName);
  });

  it('issues the certificate that config check demands for a new cluster id', async () => {
    writeFileSync(path('node-0.yaml'), read('node-0.yaml').replace(/[0-9a-f]{32}/, 'a'.repeat(32)));
    expect(await cli('config check', path('node-0.yaml'))).toEqual(failure(1, 'lacks the alternative name'));
    await cli('cert create --config node-0.yaml --out new');
    for (const name of readdirSync(path('new'))) cpSync(path('new', name), path(name));
    expect(await check('node-0.yaml')).toEqual(valid);
  });

  it('selects the CA by its key, and does not outlive it', async () => {
    await cli('cert ca --out next --days 10');
    const create = () => cli('cert create --config node-0.yaml --ca-key next/ca-key.pem --out new');
    expect(await create()).toEqual(failure(1, 'is not the key of a CA'));
    writeFileSync(path('ca.pem'), read('ca.pem') + read('next/ca.pem'));
    expect((await create()).err).toContain('its CA expires');
    expect(certificate('new/node-0.pem').checkIssued(certificate('next/ca.pem'))).toBe(true);
    expect((Date.parse(certificate('new/node-0.pem').validTo) - Date.now()) / dayMs).toBeCloseTo(10, 1);
  });
});

it('a running command rereads its CA and token, and outlasts half-written files', async () => {
  await init();
  await cli('cert ca --out next');
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const { tls, token } = resolveEndpoints(
    { endpoints: 'wss://a.test', ca: 'ca.pem', tokenFile: 'admin.token' },
    {},
    root,
  );
  const current = () => [tls.ca().trim(), token()];
  const first = current();
  for (const name of ['ca.pem', 'admin.token']) writeFileSync(path(name), '');
  expect([current(), current()]).toEqual([first, first]);
  expect(warn).toHaveBeenCalledTimes(2);
  warn.mockRestore();
  cpSync(path('next/ca.pem'), path('ca.pem'));
  writeFileSync(path('admin.token'), 'renewed');
  expect(current()).toEqual([read('next/ca.pem').trim(), 'renewed']);
});

describe('token', () => {
  const create = 'token create --key signing-key.pem --role read';
  beforeEach(async () => void (await cli('token keygen --out .')));

  it.each([
    ['', { tenantId: 'all', tables: null }, 3600],
    [
      ' --tenant 7 --tables a,b --tables c --subject me --ttl 1h30m',
      { tenantId: 7, tables: ['a', 'b', 'c'], subject: 'me' },
      5400,
    ],
    [' --topics a,b --topics c', { tables: [], topics: ['a', 'b', 'c'] }, 3600],
    [' --tables a --no-topics', { tables: ['a'], topics: [] }, 3600],
  ])('prints only the token for "%s"', async (words, grant, seconds) => {
    const { out } = await cli(create + words);
    expect(out).toMatch(/^[\w.-]+\n$/);
    expect(readUnverifiedToken(out.trim())).toMatchObject({ role: 'read', ...grant });
    expect(Math.floor(claimsOf(out).exp - claimsOf(out).iat)).toBe(seconds);
  });

  it.each(['--ttl=60', '--ttl=0s', '--ttl=-1h', '--ttl=5ms', '--tenant=', '--tenant=0', '--tables=', '--role=root'])(
    'refuses %s',
    async (flag) => {
      expect(await cli(create, flag)).toEqual(failure(2, flag.replace(/=.*/, '')));
    },
  );

  it('reads a key that was indented and saved as UTF-16', async () => {
    writeFileSync(path('signing-key.pem'), `\ufeff  ${read('signing-key.pem').replaceAll('\n', '\r\n  ')}`, 'utf16le');
    expect((await cli(create)).code).toBe(0);
  });

  it('explains a wrong argument without repeating a secret', async () => {
    const token = (await cli(create)).out.trim();
    expect(await cli(create, '--key=auth-keys.pem')).toEqual(failure(1, 'not an unencrypted private key'));
    expect(await cli(create, `--key=${read('signing-key.pem')}`)).toEqual(failure(2, 'not its contents'));
    expect(await cli('token revoke --file', token)).toEqual(failure(2, 'not its contents'));
    expect(await cli('token revoke --id', token)).toEqual(failure(2, 'not a whole token'));
    expect(await cli('token revoke --id a --subject b')).toEqual(failure(2, 'exactly one'));
  });
});

describe('dev --secure', () => {
  const plain = { clusterId: 'a'.repeat(32), nodes: 1, basePort: 7001, formatted: true };
  const secure = { ...plain, secure: true };

  it('stays as it was unless a flag changes it', () => {
    const plans = [plain, secure].map((before) =>
      [undefined, true, false].map((flag) => planSecurity(root, before, flag).secure),
    );
    expect(plans).toEqual([
      [undefined, true, undefined],
      [true, true, false],
    ]);
  });

  it('keeps its keys until --fresh, and replaces one that was deleted', async () => {
    writeCluster(root, secure);
    const start = async () => [(await prepareCredentials(root, secure)).ca, read('signing-key.pem')];
    const first = await start();
    expect(await start()).toEqual(first);
    writeFileSync(path('ca.pem'), '');
    await expect(start()).rejects.toThrow('Delete that file');
    rmSync(path('ca.pem'));
    expect((await start())[1]).toBe(first[1]);
    wipe(root);
    expect(readdirSync(root)).toEqual([]);
  });

  it('neither deletes nor replaces keys that it did not create', async () => {
    await cli('cert ca --out .');
    expect(() => planStart(root, 1)).toThrow('ca-key.pem');
    writeCluster(root, plain);
    mkdirSync(path('node-0'));
    expect(() => wipe(root)).toThrow('ca-key.pem');
    expect(() => planSecurity(root, plain, true)).toThrow('ca-key.pem');
  });
});
