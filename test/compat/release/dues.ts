import { expect } from 'vitest';
import { until } from '../../support/wait.ts';
import { type Build, currentBuild } from './build.ts';
import type { Club, Members } from './club.ts';

// What the application of `club.ts` stores from protocol version 6: failed timers, held work, and the shares of callers
// in the idempotency window. Its behaviour is part of the fixtures: do not change it.

export const duesTable = `defineTable('dues', { columns: { id: { type: 'int', generated: 'id' }, name: 'text' }, primaryKey: ['id'] })`;

/** `charge` fails until the table has the row `open`. */
export const duesFunctions = `
      pay: mutation(z.object({}), ({ tx }) => tx.table(tables.dues).insert({ name: 'paid' }).row.id),
      charge: mutation(z.string(), ({ tx }, name) => {
        const isOpen = tx.table(tables.dues).query({ where: { name: 'open' } }).rows.length > 0;
        if (isOpen) return void tx.table(tables.dues).insert({ name });
        if (name.endsWith('rejected')) return reject('Closed');
        throw new Error('closed');
      }, { role: 'timer' }),`;

const tenantId = 1;
const idempotencyWindow = 16;

const connect = ({ cluster }: Club, build: Build) =>
  build.load('client/index').connect({ endpoints: cluster.endpoints, ...cluster.access });

async function pay(club: Club, token: string, key: string): Promise<unknown> {
  const response = await club.request('/v1/call/pay', { authorization: `Bearer ${token}`, 'idempotency-key': key }, {});
  const { result } = await response.json();
  expect(result).toEqual(expect.any(Number));
  return result;
}

/**
 * Leaves a group's timers failed, waiting for a retry, and overdue under a hold. Returns the result of a keyed call,
 * which only its caller's share keeps in the window, because another caller has since sent more keys than fit.
 */
export async function leaveDues(club: Club, build: Build, group: string, { active }: Members): Promise<unknown> {
  await using db = await connect(club, build);
  const schedule = (timer: string) =>
    db.exec({ type: 'Schedule', tenantId, timer, afterMs: 1, call: { name: 'charge', input: JSON.stringify(timer) } });
  await club.cli(build, ['work', 'release', '--tenant', '1', ...club.cluster.flags]);
  for (const timer of [`${group} rejected`, `${group} threw`]) {
    await schedule(timer);
    const where = { timer, lastError: { ne: null } };
    await until(`${timer} fails`, async () => (await db.query({ tenantId, table: '$timers', where })).rows.length > 0);
  }
  await club.cli(build, ['work', 'hold', '--tenant', '1', ...club.cluster.flags]);
  await schedule(`${group} held`);

  await db.exec({ type: 'SetQuota', tenantId, idempotencyWindow });
  const result = await pay(club, active.token, group);
  const flooding = await club.enter('sign-up', `${group}-flooding`);
  for (let i = 0; i < 2 * idempotencyWindow; i++) await pay(club, flooding.token, `${group} ${i}`);
  return result;
}

/** The timers of `leaveDues`. */
export async function readDues(club: Club, build: Build): Promise<unknown[]> {
  await using db = await connect(club, build);
  const select = ['timer', 'state', 'runs', 'failures', 'lastError', 'mutation', 'input'];
  return [...(await db.query({ tenantId, table: '$timers', where: { mutation: 'charge' }, select })).rows];
}

export interface Dues {
  /** By group: the result of `leaveDues`. */
  readonly paid: Readonly<Record<string, unknown>>;
  readonly timers: readonly { readonly timer: string }[];
}

/** The keyed calls are replayed, and the timers are as they were. After a retry and a release, each runs once. */
export async function expectDues(club: Club, groups: Record<string, Members>, { paid, timers }: Dues): Promise<void> {
  for (const [group, { active }] of Object.entries(groups))
    expect(await pay(club, active.token, group), group).toBe(paid[group]);
  expect(await readDues(club, currentBuild)).toEqual(timers);

  await using db = await connect(club, currentBuild);
  const tenant = db.tenant(tenantId);
  const names = timers.map(({ timer }) => timer);
  await tenant.table('dues').insert({ name: 'open' });
  for (const timer of names) await tenant.retryTimer(timer);
  await club.cli(currentBuild, ['work', 'release', '--tenant', '1', ...club.cluster.flags]);
  const charged = async () => (await tenant.table('dues').query({ where: { name: { in: names } } })).rows;
  await expect.poll(async () => (await charged()).map(({ name }) => name).sort()).toEqual(names.toSorted());
}
