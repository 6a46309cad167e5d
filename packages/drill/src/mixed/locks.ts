import { setTimeout as sleep } from 'node:timers/promises';
import type { Database, Lock } from '@kimberlite/client';
import { Findings, type KindVerdict } from './findings.ts';

/** Tracks lock holders in the order in which they were notified. All holders run in this process. */
export class TenureRecord {
  private readonly findings = new Findings('locks');
  private readonly holding = new Map<string, number>();
  private readonly highest = new Map<string, number>();
  private tenures = 0;
  private lost = 0;

  taken(name: string, token: number): void {
    this.tenures++;
    const other = this.holding.get(name);
    if (other !== undefined) this.findings.say(`"${name}" has two holders, with the tokens ${other} and ${token}`);
    const highest = this.highest.get(name) ?? 0;
    if (token <= highest) this.findings.say(`"${name}" was granted with token ${token} after ${highest}`);
    this.holding.set(name, token);
    this.highest.set(name, Math.max(highest, token));
  }

  /** The lock was released, or is known to be lost. */
  ended(name: string, token: number, how: 'released' | 'lost'): void {
    if (how === 'lost') this.lost++;
    if (this.holding.get(name) === token) this.holding.delete(name);
  }

  judge(): KindVerdict {
    return this.findings.verdict({ holders: this.tenures, lost: this.lost }, ['holders']);
  }
}

const names = ['left', 'right'];
/**
 * The lifetime of a lock without renewal. It is short, so that many failovers outlast it and an abandoned lock is soon
 * free again.
 */
const ttlMs = 2_500;
/** How long a lock is held. The longest time makes its holder renew the lock. */
const holdsMs = [20, 100, 3_500];
/** One in this many holders disappears without releasing its lock. */
const vanishEvery = 3;
const waitMsMax = 60_000;
/** The pause after a failed iteration. */
const retryMs = 50;

/** Clients that compete for a few locks. */
export class Contenders {
  readonly record: TenureRecord = new TenureRecord();
  private readonly clients: Database[];
  private readonly connect: () => Promise<Database>;
  private readonly tenantId: number;
  private over = new AbortController();
  private loops: Promise<void>[] = [];
  private turns = 0;

  /** `connect` creates a client to replace one that disappeared. */
  constructor(clients: readonly Database[], connect: () => Promise<Database>, tenantId: number) {
    this.clients = [...clients];
    this.connect = connect;
    this.tenantId = tenantId;
  }

  start(): void {
    this.over = new AbortController();
    this.loops = this.clients.map((_, index) => this.run(index, this.over.signal));
  }

  async stop(): Promise<void> {
    this.over.abort();
    await Promise.all(this.loops);
  }

  private async run(index: number, over: AbortSignal): Promise<void> {
    while (!over.aborted) await this.turn(index, over).catch(() => pause(retryMs, [over]));
  }

  private async turn(index: number, over: AbortSignal): Promise<void> {
    const turn = this.turns++;
    const client = this.clients[index];
    const name = names[turn % names.length];
    if (client === undefined || name === undefined) throw new Error('a lock contender needs a client and a lock name');
    const lock = await client.tenant(this.tenantId).lock(name, { ttlMs, timeoutMs: waitMsMax, signal: over });
    this.record.taken(name, lock.token);
    lock.lost.addEventListener('abort', () => this.record.ended(name, lock.token, 'lost'), { once: true });
    await pause(holdsMs[turn % holdsMs.length] ?? 0, [over, lock.lost]);
    if (turn % vanishEvery === 0 && !over.aborted) return this.vanish(index, client);
    await this.release(lock);
  }

  private async release(lock: Lock): Promise<void> {
    if (lock.lost.aborted) return;
    this.record.ended(lock.name, lock.token, 'released');
    await lock.release();
  }

  private async vanish(index: number, client: Database): Promise<void> {
    await client.close();
    this.clients[index] = await this.connect();
  }
}

async function pause(ms: number, ends: readonly AbortSignal[]): Promise<void> {
  await sleep(ms, undefined, { signal: AbortSignal.any([...ends]) }).catch(() => {});
}
