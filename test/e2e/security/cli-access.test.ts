import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { mkdirSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { resolveEndpoints } from '../../../packages/cli/src/endpoints.ts';
import { cliInProcess } from '../../support/cli.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';

let cluster;
beforeAll(async () => {
  cluster = await SecureCluster.start(1);
  const db = await cluster.connect();
  for (const tenantId of [1, 2]) await (await createNotes(db, tenantId)).insert({ id: tenantId });
}, 60_000);
afterAll(() => cluster.close());

const local = (line, options = {}) => cliInProcess(line.split(' '), { directory: cluster.directory.path, ...options });
const cli = async (line, grant, stdin) =>
  local(`${line} --endpoints ${cluster.endpoint()} --ca ca.pem`, {
    env: grant && { KIMBERLITE_TOKEN: await cluster.token(grant) },
    stdin,
  });
const codeOf = ({ out }) => JSON.parse(out).error?.code;

test.each(['status', 'tables', 'repl', 'bench', 'member list', 'transfer', 'drill kill-primary'])(
  '%s without a token is Unauthenticated',
  async (line) => {
    expect(codeOf(await cli(`${line} --json`))).toBe('Unauthenticated');
  },
);

test.each(['bench', 'transfer', 'member remove 1', 'drill kill-primary'])(
  "%s with a tenant's token is denied",
  async (line) => {
    expect(await cli(line, { tenantId: 1 })).toMatchObject({
      code: 1,
      err: expect.stringMatching(/^error: PermissionDenied: /),
    });
  },
);

test.each([{ tenantId: 2 }, { tenantId: 2, tables: ['notes', 'absent'] }])(
  'lists, exports and imports with %j',
  async (grant) => {
    for (const { out } of [await cli('tables --json', grant), await cli('repl --json', grant, 'tables')]) {
      expect(JSON.parse(out).rows, out).toMatchObject([{ tenantId: 2, table: 'notes' }]);
    }
    const { out } = await cli('export', grant);
    expect(out.match(/"row":\{"id":\d/g)).toEqual(['"row":{"id":2']);
    expect(await cli('import -', grant, out)).toMatchObject({ code: 0 });
  },
);

test('the token file is read again, in any encoding, and a misplaced token is not echoed', async () => {
  cluster.write('t', 'first');
  const { token } = resolveEndpoints({ tokenFile: 't' }, { KIMBERLITE_TOKEN: 'other' }, cluster.directory.path);
  const text = '\ufeffa.b.c\r\n';
  for (const content of [text, Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()]) {
    cluster.write('t', content);
    expect(token()).toBe('a.b.c');
  }
  expect((await cli(`status --token-file ${await cluster.token()}`)).err).toMatch(
    /Cannot read --token-file \S*\[token\] /,
  );
});

test("a secure dev cluster's files are used only with its default endpoints", async () => {
  mkdirSync(cluster.path('.kimberlite'));
  cluster.write('.kimberlite/cluster.json', JSON.stringify({ basePort: cluster.basePort, nodes: 1, secure: true }));
  cluster.write('.kimberlite/ca.pem', cluster.ca);
  cluster.write('.kimberlite/admin.token', await cluster.token());
  expect(await local('status')).toMatchObject({ code: 0 });
  expect(codeOf(await cli('status --json'))).toBe('Unauthenticated');
});

test('an action uses TLS on an admin port that is advertised as http://', async () => {
  const protocols = new Set();
  const record = ({ request }) => request.method === 'POST' && protocols.add(request.protocol);
  subscribe('http.client.request.start', record);
  onTestFinished(() => unsubscribe('http.client.request.start', record));
  await cluster.restart(0, { clientPortActions: 'deny', tlsMode: 'prefer' });
  await cluster.settled();
  expect((await cluster.status()).replicas[0].adminUrl).toMatch(/^http:/);
  expect(codeOf(await cli('member remove 0 --json', { role: 'read' }))).toBe('PermissionDenied');
  expect(codeOf(await cli('member remove 0 --dry-run --json', {}))).toBe('NotChanged');
  expect([...protocols]).toEqual(['https:']);
});
