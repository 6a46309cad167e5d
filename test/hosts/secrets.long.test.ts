import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatSecrets, parseSecrets } from '@kimberlite/node';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { accessOf, caughtUp, failureTimeoutMs, httpsGet, statusOf } from './access.ts';
import { deployApp } from './app.ts';
import type { TestHost } from './lab/host.ts';
import { labForTest } from './lab/lab.ts';
import { CheckedLoad } from './load.ts';

const mark = 'Zq7vK2xW9pLm';
const awkward = ` -----BEGIN ${mark}-----\r\n"a" 'b' \`c\` $HOME \${X} %h \\n \\\n# é 🔑 \t\x1b\ufeff\n\n`;

async function readBySystemd(host: TestHost, text: string): Promise<Record<string, string>> {
  await host.run('cat > /root/trial.env', text);
  const run = 'systemd-run --quiet --wait --property=EnvironmentFile=/root/trial.env';
  const output = await host.run(`${run} sh -c 'env -0 > /root/seen' && cat /root/seen`);
  return Object.fromEntries([...output.matchAll(/(?<=^|\0)(V\d+)=([^\0]*)/g)].map(([, name, value]) => [name, value]));
}

test('systemd and the node read the same values from a file', async () => {
  const [host] = (await labForTest(1)).hosts;
  const texts = fc.sample(fc.string({ unit: fc.constantFrom(...'a \t\n\r"\'\\$`#;=%é🔑\x01') }), 1500);
  const values = new Map([...texts, awkward, '"'.repeat(130_000)].map((text, i) => [`V${i}`, text]));
  expect(await readBySystemd(host, formatSecrets({ values, salt: '' }))).toEqual(Object.fromEntries(values));

  const byHand = texts
    .map((text, i) => ` V${i} =${text}\n\n`)
    .filter((line) => parseSecrets(line).badLine === null)
    .join('');
  const parsed = [...parseSecrets(byHand).values].filter(([name]) => name.startsWith('V'));
  expect(await readBySystemd(host, byHand)).toEqual(Object.fromEntries(parsed));
});

/** Returns the cookie that the answer sets, and its user. */
const auth = async (host: TestHost, path: string, cookie = ''): Promise<{ cookie: string; name?: string }> =>
  JSON.parse(
    await host.run(
      'NODE_EXTRA_CA_CERTS=/etc/kimberlite/ca.pem node --input-type=module',
      `const cookie = ${JSON.stringify(cookie)};
      const body = JSON.stringify({ name: 'Ada', email: 'ada@example.com', password: 'correct horse' });
      const headers = { cookie, 'content-type': 'application/json', origin: 'https://db-0:7001' };
      const response = await fetch('https://db-0:7001/api/auth/${path}', cookie ? { headers } : { headers, method: 'POST', body });
      console.log(JSON.stringify({ cookie: response.headers.getSetCookie()[0]?.split(';')[0], name: (await response.json())?.user?.name }));`,
    ),
  );

test('secrets change without a failed request', async () => {
  const lab = await labForTest();
  const [first, , last] = lab.hosts;
  const file = (name: string) => join(lab.directory, 'cluster', name);
  let printed = '';
  const env = async (args: string, stdin = '') => {
    const result = await lab.cli(['env', ...args.split(' ')], { stdin });
    printed += result.out + result.err;
    return result;
  };
  const succeeds = async (args: string, stdin?: string) => expect((await env(args, stdin)).code, printed).toBe(0);
  const environmentOf = async (i: number) =>
    JSON.parse(await httpsGet(`https://db-${i}:${7001 + i}/environment`, accessOf(lab).tls.ca()));
  const valuesOf = (name: string, replicas = [0, 1, 2]) =>
    Promise.all(replicas.map(async (i) => (await environmentOf(i))[name]));
  const pids = async () => (await statusOf(lab)).replicas.map(({ pid }) => pid);

  await lab.kimberlite('cluster', 'up', '--hosts', 'db-0,db-1,db-2', '--set', `failureTimeoutMs=${failureTimeoutMs}`);
  await deployApp(lab, 'secretive');
  expect((await env('list')).out).toBe('BETTER_AUTH_SECRETS\n');
  const { cookie } = await auth(first, 'sign-up/email');
  const [started, spec] = [await pids(), readFileSync(file('cluster.yaml'), 'utf8')];
  const load = await CheckedLoad.start(lab, {
    route: () => valuesOf('KEY'),
    query: (db) => db.tenant(1).functions().options({}),
  });

  writeFileSync(file('cluster.yaml'), spec.replace(String(failureTimeoutMs), '4321'));
  await load.planned('set', () => succeeds('set KEY', awkward));
  expect(await valuesOf('KEY')).toEqual([awkward, awkward, awkward]);
  expect(await first.run('cat /etc/kimberlite/node.yaml')).not.toContain('Ms: 4321');
  writeFileSync(file('cluster.yaml'), spec);

  const saved = readFileSync(file('secrets.env'), 'utf8');
  const refused = await load.planned('a value that breaks the module', () => env('set OPTIONS', mark));
  expect(refused).toMatchObject({ code: 1, err: expect.stringMatching(/not valid JSON.*not saved/s) });
  for (const host of lab.hosts) expect(await host.run('cat /etc/kimberlite/secrets.env')).toBe(saved);
  expect(readFileSync(file('secrets.env'), 'utf8')).toBe(saved);

  await load.planned('rotate', () => succeeds('rotate-sign-in'));
  expect(await valuesOf('BETTER_AUTH_SECRETS')).toEqual(Array(3).fill(expect.stringMatching(/^2:.{43},1:/)));
  expect((await auth(first, 'get-session', cookie)).name).toBe('Ada');
  expect((await env('rotate-sign-in')).err).toContain('rotated recently');
  expect(await pids()).toEqual(started);
  await load.finish();

  expect((await env('set NODE_OPTIONS', '--no-such-flag')).err).toMatch(/former files again, and runs.*not saved/s);
  await succeeds('set TZ', 'Asia/Tokyo\n');
  expect(await valuesOf('TZ')).toEqual(Array(3).fill('Asia/Tokyo'));
  expect(await valuesOf('KEY')).toEqual([awkward, awkward, awkward]);

  await last.powerOff();
  expect(await env('unset KEY')).toMatchObject({ code: 0, err: expect.stringContaining('not in force on db-2') });
  expect(await valuesOf('KEY', [0, 1])).toEqual([undefined, undefined]);
  await last.boot();
  await caughtUp(lab, 3);
  expect(await lab.kimberlite('status', '--cluster', 'cluster')).toContain(
    'Secrets differ between replicas 0, 1 and replica 2',
  );
  await lab.kimberlite('sysdump', '--cluster', 'cluster', '--out', 'dump.json');
  await lab.kimberlite('cluster', 'up');
  expect(await valuesOf('KEY', [2])).toEqual([undefined]);

  const current = readFileSync(file('secrets.env'), 'utf8');
  rmSync(file('secrets.env'));
  await lab.kimberlite('cluster', 'up');
  expect(readFileSync(file('secrets.env'), 'utf8')).toBe(current);

  const dump = readFileSync(join(lab.directory, 'dump.json'), 'utf8');
  expect(printed + dump + (await lab.journals(10_000))).not.toContain(mark);
  expect(await first.run(`grep -rl ${mark} /var/lib/kimberlite /etc/kimberlite || true`)).toBe('');
});
