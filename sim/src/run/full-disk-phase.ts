import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { CommandInput, CommandResult } from '@kimberlite/kernel';
import type { CommandEnd } from '../clients/cluster-client.ts';
import { SdkClient } from '../clients/sdk-client.ts';
import { noFaults } from '../environment/disk.ts';
import type { Harness } from './harness.ts';
import { reportStall } from './stall.ts';

// Fills small disks with rows until inserts are refused. Scattered deletes and updates must then all succeed, and make
// space again.

const target = { tenantId: 100_009, table: 'events' } as const;
const kinds = 4;
const text = '.'.repeat(2_000);
const rowsPerInsert = 100;
/**
 * The disks count as full after this many refusals in a row. A single refusal can end by itself, when a checkpoint has
 * freed the log.
 */
const refusalsInARow = 4;
/** The time allowed for one command: several times what freeing space and a failover take together. */
const commandSecondsMax = 30;
/**
 * The pause between inserts. Hosts read their free space four times a second, and without a pause a small disk would
 * fill between two readings.
 */
const insertSeconds = 0.1;
const crashRate = 0.15;
/** The index of this phase's client, above those of all other clients. */
const clientIndex = 20;

class FullDisks {
  /** The ids of the stored rows in ascending order, for each value of the `kind` column. */
  private readonly ids: number[][] = Array.from({ length: kinds }, () => []);
  private readonly harness: Harness;
  private readonly client: SdkClient;
  private readonly random: RandomState;
  private nextId = 0;

  constructor(harness: Harness) {
    const { scheduler, links, codec, hasher, nodes } = harness.cluster;
    this.harness = harness;
    this.random = scheduler.random('full disks');
    const giveUpUs = commandSecondsMax * 1_000_000;
    this.client = new SdkClient({ scheduler, links, codec, hasher, nodes, giveUpUs, index: clientIndex });
  }

  run(): void {
    const { harness, client } = this;
    const { tenantId } = target;
    client.start();
    this.must({ type: 'CreateTenant', tenantId, name: 'full disks' });
    this.must({ type: 'SetRetention', tenantId, retainBytes: 0 });
    this.must({
      type: 'CreateTable',
      ...target,
      columns: { id: 'int', kind: 'int', n: 'int', text: 'text' },
      primaryKey: ['id'],
    });
    this.must({ type: 'CreateIndex', ...target, index: 'by_kind', columns: ['kind'] });
    for (let refusals = 0; refusals < refusalsInARow && this.isOn;) refusals = this.insert() ? 0 : refusals + 1;
    const full = this.rowCount;
    harness.cluster.note('phase', `the disks are full at ${full} rows`);
    while (this.rowCount > full / 2 && this.isOn) this.change();
    // End with a one-row delete. A tenant's last change stays in its history whatever the retention, so a large delete
    // would keep its rows on disk.
    this.must({ type: 'DeleteWhere', ...target, where: {}, limit: 1 });
    for (let seconds = 0; this.isOn && !this.insert(); seconds++)
      if (seconds === commandSecondsMax)
        reportStall(harness, 'on full disks, inserts stay refused after half the rows were deleted');
    this.must({ type: 'DeleteTenant', tenantId });
    if (this.isOn) client.stop();
  }

  private get isOn(): boolean {
    return this.harness.cluster.failure === null;
  }

  private get rowCount(): number {
    return this.ids.reduce((sum, { length }) => sum + length, 0);
  }

  private submit(command: CommandInput): CommandEnd | undefined {
    let ended: CommandEnd | undefined;
    if (this.isOn) this.client.submit(command, (end) => (ended = end));
    this.harness.within(commandSecondsMax + 1, () => ended !== undefined);
    return ended;
  }

  private must(command: CommandInput): CommandResult | undefined {
    const end = this.submit(command);
    if (end?.type === 'outcome' && end.outcome.ok) return end.outcome.result;
    const how = end?.type === 'outcome' && !end.outcome.ok ? end.outcome.error.code : end?.type;
    if (this.isOn) reportStall(this.harness, `on full disks, a ${command.type} ends as ${how}`);
    return undefined;
  }

  /** Inserts a batch of rows. If it is refused, waits for a second and returns false. */
  private insert(): boolean {
    const rows = Array.from({ length: rowsPerInsert }, (_, i) => this.nextId + i).map((id) => ({
      id,
      kind: id % kinds,
      n: 0,
      text,
    }));
    const end = this.submit({ type: 'InsertMany', ...target, rows });
    if (end?.type === 'not-applied') return this.harness.within(1, () => false);
    if (end?.type !== 'outcome' && this.isOn) reportStall(this.harness, 'on full disks, an insert gets no answer');
    for (const { id, kind } of rows) this.ids[kind]?.push(id);
    this.nextId += rowsPerInsert;
    this.harness.within(insertSeconds, () => false);
    return true;
  }

  private change(): void {
    const { random } = this;
    const kind = randomInt(random, 0, kinds - 1);
    const ids = this.ids[kind] as number[];
    const take = (): number => ids.splice(randomInt(random, 0, ids.length - 1), 1)[0] as number;
    const matches = { ...target, where: { kind }, orderBy: ['id'] };
    if (randomChance(random, crashRate)) this.restartOne();
    const step = randomPick(random, ['update', 'update', 'delete', 'transaction'] as const);
    if (step === 'transaction') {
      const keys = Array.from({ length: Math.min(ids.length, 20) }, () => ({ id: take() }));
      const commands = keys.map((key) => ({ type: 'Delete' as const, table: target.table, key }));
      if (keys.length > 0) this.must({ type: 'Transaction', tenantId: target.tenantId, commands });
      return;
    }
    const result = this.must(
      step === 'update' ? { type: 'UpdateWhere', ...matches, add: { n: 1 } } : { type: 'DeleteWhere', ...matches },
    );
    if (result === undefined || !('more' in result)) return;
    const { count, more } = result;
    if (more !== count < ids.length || count > ids.length || (count === 0 && more))
      this.harness.cluster.fail(
        'writes',
        `on full disks, a write to ${ids.length} rows gave ${count} and more: ${more}`,
      );
    if (step === 'delete') ids.splice(0, count);
  }

  /** Schedules a crash and restart of a random node, to happen while the next command is under way. */
  private restartOne(): void {
    const { cluster } = this.harness;
    if (cluster.machines.some(({ power }) => power === 'off')) return;
    const replica = randomInt(this.random, 0, cluster.nodes - 1);
    cluster.scheduler.after(randomInt(this.random, 0, 500_000), () => {
      if (cluster.machines.some(({ power }) => power === 'off')) return;
      cluster.crash(replica);
      cluster.scheduler.after(randomInt(this.random, 10_000, 300_000), () => cluster.boot(replica));
    });
  }
}

/** Runs in a plan with `diskBytes`, and gives the disks their usual size afterwards. */
export function runFullDiskPhase(harness: Harness, diskBytes: number): void {
  const { cluster, plan } = harness;
  for (const { storage } of cluster.machines) storage.faults.capacityBytes = diskBytes;
  new FullDisks(harness).run();
  const op = cluster.primary?.applied ?? 0;
  const haveStored = (): boolean =>
    cluster.states.length === cluster.nodes && cluster.states.every(({ checkpoint }) => checkpoint >= op);
  if (cluster.failure === null && !harness.within(plan.patienceSeconds, haveStored))
    reportStall(harness, 'on full disks, a replica cannot checkpoint the deletion of all rows');
  for (const { storage } of cluster.machines) storage.faults.capacityBytes = noFaults.capacityBytes;
}
