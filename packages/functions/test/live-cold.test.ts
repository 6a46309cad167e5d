import { err } from '@kimberlite/base';
import { decodeChanges, encodeQuery } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { Cluster, put } from './live-cluster.ts';

const rows = 500;
const ownerOf = (i) => String(i).padStart(900, '0');

/** A cluster with its data on disk. After `damage`, every fifth read of replica 0 fails, up to `count` times. */
function start() {
  const faults = { left: 0, reads: 0 };
  const disk = (own, replica) => {
    const readNow = own.readNow.bind(own);
    own.readNow = (file, ...rest) => {
      if (replica !== 0 || faults.reads++ % 5 !== 0 || faults.left === 0) return readNow(file, ...rest);
      faults.left -= 1;
      return err({ code: 'io', file, message: 'unreadable' });
    };
  };
  const cluster = new Cluster(0, 0, { cacheBytes: 1, disk });
  const after = cluster.hosts.host().status().position;
  cluster.write(...Array.from({ length: rows }, (_, i) => put(ownerOf(i), 1)), { type: 'Checkpoint' });
  cluster.hosts.run(1_000);
  const user = cluster.user('ada', { replica: 0, role: 'admin', version: 4 });
  return { cluster, after, user, faults, damage: (count) => Object.assign(faults, { left: count, reads: 0 }) };
}

test.each([
  ['a function that gets a row', 'secret', 1, 1],
  ['a function that scans', 'sum', 3, rows],
  ['a query', { aggregates: { secret: { sum: 'secret' } } }, 3, [rows]],
])('%s is followed through lost segments', (_, asked, losses, expected) => {
  const { cluster, user, faults, damage } = start();
  damage(losses);
  user.join(0, asked, ownerOf(300));
  cluster.hosts.run(2_000);
  expect(faults.left).toBe(0);
  expect(user.rounds()).toEqual([[expected]]);
});

test('a watch gets each change once through lost segments', () => {
  const { cluster, after, user, faults, damage } = start();
  damage(2);
  user.post({ type: 'watch', watch: 1, after, credit: 64, body: encodeQuery({ tenantId: 1, table: 'vault' }) });
  cluster.hosts.run(2_000);
  const changes = user.messages.flatMap(({ body }) => (body?.length > 0 ? decodeChanges(body).value : []));
  expect(faults.left).toBe(0);
  expect(changes.map((change) => Number(change.after.owner))).toEqual([...Array(rows).keys()]);
});

test('a token is refused for now while its sign-outs cannot be read', () => {
  const { cluster, damage } = start();
  const sessions = Array.from({ length: 1_000 }, (_, i) => ownerOf(i).slice(-200));
  cluster.write({ type: 'SignOut', tenantId: 1, sessions }, { type: 'Checkpoint' });
  cluster.hosts.run(1_000);
  const login = (session) => {
    const signIn = { claims: '{}', tenantId: 1, subject: 'bob', session, issuedAtMs: 0 };
    const { greeting } = cluster.user('bob', { replica: 0, signIn });
    return greeting.code ?? greeting.type;
  };
  damage(1);
  expect(login(sessions[500])).toBe('auth-unavailable');
  cluster.hosts.run(2_000);
  expect([login(sessions[500]), login('other')]).toEqual(['unauthenticated', 'welcome']);
});

test('an idle cluster with a live query reads nothing', () => {
  const { cluster, user } = start();
  const reads = () => cluster.hosts.all.map((host) => host.segments.reads);
  user.join(0, 'sum');
  cluster.hosts.run(1_000);
  const before = reads();
  cluster.hosts.run(10_000);
  cluster.hosts.rows();
  expect(reads()).toEqual(before);
});
