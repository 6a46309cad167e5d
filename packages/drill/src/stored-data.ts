import { createHash, randomInt } from 'node:crypto';
import { connect, type Database, type Table } from '@kimberlite/client';
import { answerMsMax } from './evidence.ts';
import { Findings, type KindVerdict } from './mixed/findings.ts';
import { Lanes } from './mixed/lanes.ts';
import type { Rig } from './rig/rig.ts';

/** The stored rows have a tenant of their own, because the load's watchers follow every change in the load's tenant. */
const tenantId = 1_000_000;
const rowBytes = 1024;
const insertsInFlight = 512;
const laneCount = 4;
/** One in this many reads is followed by a write, which makes the backups read the row too. */
const readsPerWrite = 4;
/**
 * Bytes of the cluster's data budget to allow for each byte of row text. The budget also counts each row's overhead.
 */
const budgetPerDataByte = 2;
/** The default data budget, which is kept available for the drill's load in addition to the stored rows. */
const budgetBytesMin = 2 ** 30;

export interface StoredRow {
  readonly id: number;
  readonly revision: number;
  readonly text: string;
}

export function storedRow(id: number, revision: number): StoredRow {
  const hash = createHash('sha256').update(`${id} ${revision}`).digest('hex');
  return { id, revision, text: hash.repeat(rowBytes / hash.length) };
}

/** What each row must hold. It remembers only the rows that were rewritten. */
export class Revisions {
  readonly findings: Findings = new Findings('stored data');
  private readonly acknowledged = new Map<number, number>();
  /** Rows with a write that may still take effect. They are not written again. */
  private readonly uncertain = new Set<number>();

  /** The row to write, or null if an earlier write of it has no outcome. */
  beginWrite(id: number): StoredRow | null {
    if (this.uncertain.has(id)) return null;
    this.uncertain.add(id);
    return storedRow(id, (this.acknowledged.get(id) ?? 0) + 1);
  }

  endWrite({ id, revision }: StoredRow): void {
    this.uncertain.delete(id);
    this.acknowledged.set(id, revision);
  }

  check(id: number, row: StoredRow | null): void {
    if (row === null) return this.findings.say(`row ${id} is missing`);
    const revision = this.acknowledged.get(id) ?? 0;
    if (row.revision !== revision && !(this.uncertain.has(id) && row.revision === revision + 1))
      this.findings.say(`row ${id} has revision ${row.revision}, but ${revision} was acknowledged last`);
    else if (row.text !== storedRow(id, row.revision).text) this.findings.say(`row ${id} has the wrong text`);
  }
}

/** A table that is filled before the first round, and then read and rewritten at random beside the load. */
export class StoredData {
  private readonly rig: Rig;
  private readonly rows: number;
  private readonly revisions = new Revisions();
  private readonly lanes = new Lanes();
  private readonly seen = { rows: 0, reads: 0, writes: 0, 'segment reads': 0 };
  private db: Database | null = null;

  constructor(rig: Rig, dataBytes: number) {
    this.rig = rig;
    this.rows = laneCount * Math.ceil(dataBytes / rowBytes / laneCount);
  }

  async prepare(): Promise<void> {
    const { cluster, halted: signal } = this.rig;
    const db = await connect({
      ...cluster.access,
      endpoints: cluster.endpoints,
      connectTimeoutMs: answerMsMax,
      signal,
    });
    this.db = db;
    const budgetBytes = budgetBytesMin + budgetPerDataByte * this.rows * rowBytes;
    await db.exec({ type: 'SetBudget', budgetBytes });
    await db.createTenant({ tenantId, name: 'stored data' });
    const columns = { id: 'int', revision: 'int', text: 'text' } as const;
    await db.tenant(tenantId).createTable('stored', { columns, primaryKey: ['id'] });
    // Insert the rows one by one, because the older build in an upgrade drill may not support bulk inserts.
    const { table } = this;
    let next = 0;
    const fill = async (): Promise<void> => {
      while (next < this.rows) await table.insert(storedRow(next++, 0));
    };
    await Promise.all(Array.from({ length: insertsInFlight }, fill));
    // Force a checkpoint, because a node can evict rows from memory only once a checkpoint holds them.
    await db.exec({ type: 'Checkpoint' });
  }

  /**
   * Starts the concurrent read-and-rewrite loops. Each loop has its own rows, so no read overlaps a write of the same
   * row.
   */
  start(): void {
    const turnOf = (lane: number) => () => this.visit(lane + laneCount * randomInt(this.rows / laneCount));
    this.lanes.start(Array.from({ length: laneCount }, (_, lane) => turnOf(lane)));
  }

  stop(): Promise<void> {
    return this.lanes.stop();
  }

  /** Checks every row after the last round. */
  async settle(): Promise<void> {
    const { seen, revisions, rows } = this;
    const { cluster } = this.rig;
    for (const { replica } of cluster.members)
      seen['segment reads'] += await cluster.metric(replica, 'kimberlite_segment_reads_total');
    for await (const row of this.table.scan()) revisions.check(seen.rows++, row);
    if (seen.rows !== rows) revisions.findings.say(`the table has ${seen.rows} of its ${rows} rows`);
  }

  judge(): KindVerdict {
    return this.revisions.findings.verdict(this.seen, ['reads', 'writes']);
  }

  async close(): Promise<void> {
    await Promise.all([this.db?.close(), this.stop()]);
  }

  private get table(): Table<StoredRow> {
    if (this.db === null) throw new Error('call prepare() first');
    return this.db.tenant(tenantId).table<StoredRow>('stored');
  }

  private async visit(id: number): Promise<void> {
    const { table, revisions, seen } = this;
    revisions.check(id, await table.get({ id }));
    const row = seen.reads++ % readsPerWrite === 0 ? revisions.beginWrite(id) : null;
    if (row === null) return;
    await table.upsert(row);
    revisions.endWrite(row);
    seen.writes += 1;
  }
}
