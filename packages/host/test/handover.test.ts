import { createCodec } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { hasher } from '../../log/test/harness.ts';
import { notifiedClientsMax } from '../src/clients/handover-notice.ts';
import { type Commands, Hosts } from './hosts.ts';

const create = (tenantId: number): Commands => [{ type: 'CreateTenant', tenantId, name: `tenant ${tenantId}` }];
const next = (hosts: Hosts, steps = 1): number => (hosts.primary + steps) % 3;

test('a primary names the next voter that is up, and waits for the writers that understand it', () => {
  const hosts = new Hosts();
  hosts.connect(5);
  for (const connection of [2, 3]) hosts.addClient(connection);
  const notice = hosts.host().announceHandover((peer) => peer !== next(hosts));
  hosts.send(create(1));
  expect(hosts.replies()).toMatchObject([{ type: 'outcome' }]);
  expect(hosts.sent.get(2)).toMatchObject([{ type: 'view', primary: hosts.primary, successor: next(hosts, 2) }]);
  hosts.host().receiveClient(2, createCodec({ hasher }).encodeClientFrame([{ type: 'status' }]));
  expect(notice.isPending).toBe(true);
  hosts.host().clientClosed(3);
  expect(notice.isPending).toBe(false);
});

test('only the latest writers are notified', () => {
  const hosts = new Hosts();
  const [first] = Array.from({ length: notifiedClientsMax + 1 }, (_, i) => hosts.addClient(i + 2));
  first(create(1));
  hosts.run(20);
  hosts.host().announceHandover(() => true);
  hosts.run(1);
  expect([...hosts.sent].filter(([, sent]) => sent.at(-1)?.type !== 'view').map(([id]) => id)).toEqual([3]);
});

test.each([
  ['transfer', 1],
  ['transfer', 4],
  ['stop', 1],
  ['stop', 4],
] as const)('a %s %i ms after a write answers it, and leaves the successor nothing to commit', (how, afterMs) => {
  const hosts = new Hosts();
  // The successor must not depend on the old primary's commit number.
  hosts.drops = (from, to, type) =>
    (from === hosts.primary && type === 'do-view-change') || (to === next(hosts) && type === 'prepare-ok');
  hosts.send(create(1));
  hosts.run(afterMs);
  hosts.host()[how](() => {});
  hosts.send(create(2));
  const replies = hosts.replies(6).map(({ type }) => type);
  expect(replies.sort()).toEqual(['outcome', 'refused']);
  const { role, op, commit } = hosts.host(next(hosts)).status();
  expect([role, commit]).toEqual(['primary', op]);
});

test("a transfer's vote outlasts a heartbeat, so one distant backup is enough", () => {
  const hosts = new Hosts();
  hosts.drops = (from, to) => [from, to].includes(next(hosts, 2));
  hosts.delayMs = (type) => (type === 'start-view-change' ? 70 : 1);
  hosts.host().transfer();
  hosts.run(150);
  expect(hosts.host(next(hosts)).status()).toMatchObject({ role: 'primary', status: 'normal' });
});

test('a primary that cannot commit transfers anyway', () => {
  const hosts = new Hosts();
  hosts.drops = (_from, _to, type) => type === 'prepare-ok';
  hosts.send(create(1));
  hosts.run(1);
  hosts.host().transfer();
  hosts.run(100);
  expect(hosts.host(next(hosts)).status().role).toBe('primary');
});

test('a primary whose vote is lost serves again', () => {
  const hosts = new Hosts();
  hosts.drops = (_from, _to, type) => type === 'start-view-change';
  hosts.host().transfer();
  hosts.run(600);
  hosts.send(create(1));
  expect(hosts.replies()).toMatchObject([{ type: 'outcome' }]);
});
