import { checked, defineCrons, defineFunctions, mutation, query, z } from '@kimberlite/functions';
import { scheduleCrons } from '@kimberlite/functions/runtime';
import { expect, onTestFinished, test } from 'vitest';
import { startDatabase } from '../src/index.ts';

/** Hours away in both time zones, so that only `advanceTime` makes it due. */
const cron = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`;
const runs = new Set();
const app = defineFunctions({
  note: mutation(z.string(), (_, text) => void runs.add(text), { role: 'timer' }),
  byHand: mutation(z.any(), ({ tx }) => checked(tx).schedule('gone', { cron }, 'note', 'by hand')),
  read: query(z.any(), () => 1),
});
const job = (input, more) => ({ cron, mutation: 'note', input, ...more });

test('jobs are added, changed and removed, and other timers stay as they are', async () => {
  const db = await startDatabase({ functions: app });
  onTestFinished(() => db.close());
  const first = defineCrons(app, { same: job('same'), input: job('old'), zone: job('zone'), gone: job('gone') });
  expect(await scheduleCrons(db, 1, first, { dryRun: true })).toHaveLength(4);
  await db.createTenant({ tenantId: 1, name: 'test' });
  await db.tenant(1).functions().byHand();
  const timers = async () => (await db.tenant(1).table('$timers').query()).rows;
  const runsOfADay = async () => {
    runs.clear();
    await db.advanceTime(86_400_000);
    return [...runs].sort();
  };
  expect(await db.scheduleCrons(1, first)).toContain('add cron job same');
  expect(await runsOfADay()).toEqual(['by hand', 'gone', 'old', 'same', 'zone']);

  const same = (await timers()).find(({ timer }) => timer.endsWith('same'));
  const second = defineCrons(app, {
    same: job('same'),
    input: job('new'),
    zone: job('zone', { timeZone: 'Asia/Tokyo' }),
  });
  expect(await db.scheduleCrons(1, JSON.parse(JSON.stringify(second)))).toEqual([
    'remove cron job gone',
    'change cron job input',
    'change cron job zone',
  ]);
  expect(await timers()).toContainEqual(same);
  expect(await runsOfADay()).toEqual(['by hand', 'new', 'same', 'zone']);

  const limited = await db.connectAs({ role: 'admin', tenantId: 1, tables: ['notes'] });
  expect(await scheduleCrons(limited, 1, undefined)).toEqual([]);
  await expect(scheduleCrons(limited, 1, first)).rejects.toMatchObject({ code: 'PermissionDenied' });
  // An export that only has the same name declares nothing.
  await scheduleCrons(db, 1, { jobs: second.jobs });
  expect(await timers()).toMatchObject([{ timer: 'gone' }]);
});

test.each([
  [{ a: job(1) }, 'would refuse its input'],
  [{ a: job('', { mutation: 'read' }) }, 'no mutation named "read"'],
  [{ a: job('', { cron: 'daily' }) }, 'job "a" is invalid'],
  [{ a: job('', { cron: '0 0 30 2 *' }) }, 'never due'],
  [{ a: job('', { timeZone: 'Mars' }) }, 'Mars'],
  [{ a: job('', { timezone: 'UTC' }) }, 'optionally timeZone'],
  [{ 'a b': job('') }, 'its name'],
  [undefined, 'an object'],
])('defineCrons refuses %j', (jobs, message) => expect(() => defineCrons(app, jobs)).toThrow(message));
