import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '../../support/wait.ts';
import { missing, rows, startTableCluster, type TableCluster, write } from '../disk/table-cluster.ts';
import { asIdempotencyId, asLastCell, asString, countText, flipText, whyNoMemory } from './process-memory.ts';

// One value is corrupted in the memory of one running node.

const skipped = whyNoMemory();
const title = skipped === null ? 'values that change in memory' : `values that change in memory (skipped: ${skipped})`;

/** Returns a text that occurs nowhere else in a node's memory. */
const unique = (): string => randomBytes(24).toString('hex');

describe.skipIf(skipped !== null)(title, () => {
  let fixture: TableCluster;

  beforeAll(async () => {
    fixture = await startTableCluster({ settings: { checkpointInterval: 16 } });
    for (let id = 0; id < 40; id++) expect(await write(fixture, id, 0, { bytes: 100 })).toBe(null);
  }, 120_000);
  afterAll(async () => fixture?.cluster.destroy());

  const primary = () => fixture.cluster.primary();
  const backup = async (): Promise<number> => ((await primary()) + 1) % 3;
  const logged = (replica: number, text: string): number => fixture.cluster.log(replica).split(text).length - 1;
  const quarantines = (replica: number): number => logged(replica, 'this replica is quarantined');
  const rebuilds = (replica: number): number => logged(replica, 'quarantine ended');

  const keepText = async (text: string) => void (await rows(fixture).upsert({ id: 1000, value: 0, text }));
  const keepOutcome = async (idempotencyKey: string) =>
    void (await rows(fixture).upsert({ id: 1001, value: 0, text: '' }, { idempotencyKey }));
  const keepName = async (name: string) => void (await fixture.db.createTenant({ tenantId: 2, name }));

  /** Writes and reads while `act` runs, and returns the errors and wrong results. */
  async function problemsDuring(act: () => Promise<void>): Promise<readonly unknown[]> {
    const problems: unknown[] = [];
    let stopped = false;
    const client = async (id: number): Promise<void> => {
      for (let value = 1; !stopped; value++) {
        const error = await write(fixture, id, value, { bytes: 100 });
        const row = await rows(fixture).get({ id });
        if (error !== null || row?.['value'] !== value) problems.push({ id, value, error, row });
        await sleep(10);
      }
    };
    const clients = [1, 2, 3].map(client);
    try {
      await act();
    } finally {
      stopped = true;
      await Promise.all(clients);
    }
    return problems;
  }

  test.each([
    { what: 'a row of a backup', keep: keepText, form: asLastCell, pick: backup },
    { what: 'a row of the primary', keep: keepText, form: asLastCell, pick: primary },
    { what: 'an idempotency key of a backup', keep: keepOutcome, form: asIdempotencyId, pick: backup },
    { what: 'the name of a tenant of a backup', keep: keepName, form: asString, pick: backup },
  ])(
    '$what: the replica is quarantined within seconds and rebuilds its state, and no client notices',
    async ({ keep, form, pick }) => {
      const text = unique();
      await keep(text);
      await fixture.cluster.converged();
      const replica = await pick();
      const pid = fixture.cluster.pid(replica) ?? 0;
      const before = [0, 1, 2].map(quarantines);
      const rebuildsBefore = rebuilds(replica);

      const problems = await problemsDuring(async () => {
        expect(flipText(pid, text, form)).toBeGreaterThan(0);
        await until('the replica is quarantined', async () => quarantines(replica) > (before[replica] ?? 0), 10_000);
        // Do not poll its memory: each scan stops the replica and the clients, which would leave them almost no time.
        await until('its state is rebuilt', () => rebuilds(replica) > rebuildsBefore);
      });
      // A rebuilt state caches a page only once it is used.
      await keepOutcome(unique());
      await fixture.cluster.converged();
      expect(countText(pid, text, form)).toBeGreaterThan(0);
      expect(problems).toEqual([]);
      await fixture.cluster.converged();
      const wasQuarantined = [0, 1, 2].map((other) => quarantines(other) > (before[other] ?? 0));
      expect(wasQuarantined).toEqual([0, 1, 2].map((other) => other === replica));
      expect(fixture.cluster.pid(replica)).toBe(pid);
      expect(await missing(fixture)).toEqual([]);
    },
  );
});
