import type { DBAdapter } from 'better-auth/adapters';

/** The count in one rate-limit window. The window begins with the first `add` and ends at `endMs`. */
export interface Count {
  readonly count: number;
  readonly endMs: number;
}

export interface Counts {
  /** Undefined once the window has ended. */
  read(key: string): Promise<Count | undefined> | Count | undefined;
  add(key: string, amount: number, windowMs: number): Promise<void> | void;
}

/** The most keys that are counted in memory. Beyond this number, the oldest tenth is forgotten. */
const keysMax = 50_000;

export class MemoryCounts implements Counts {
  private readonly counts = new Map<string, Count>();

  read(key: string): Count | undefined {
    const found = this.counts.get(key);
    return found !== undefined && found.endMs > Date.now() ? found : undefined;
  }

  add(key: string, amount: number, windowMs: number): void {
    const { count, endMs } = this.read(key) ?? { count: 0, endMs: Date.now() + windowMs };
    this.counts.delete(key);
    this.counts.set(key, { count: count + amount, endMs });
    if (this.counts.size <= keysMax) return;
    for (const each of this.counts.keys()) if (this.read(each) === undefined) this.counts.delete(each);
    for (const each of this.counts.keys()) if (this.counts.size > 0.9 * keysMax) this.counts.delete(each);
  }
}

const model = 'rateLimit';
/** Keeps these counts apart from those of the application's own rules, which better-auth stores in the same table. */
const prefix = 'count:';

/**
 * Counts across nodes, in better-auth's table. `lastRequest` holds the end of the window, so that better-auth prunes no
 * row early. If a write to the table fails, for example over a quota, the amount is counted in `local` instead.
 */
export function sharedCounts(adapter: DBAdapter, local: MemoryCounts, warn: (error: unknown) => void): Counts {
  const whereOpen = (key: string) => [
    { field: 'key', value: prefix + key },
    { field: 'lastRequest', operator: 'gt' as const, value: Date.now() },
  ];

  async function add(key: string, count: number, windowMs: number): Promise<void> {
    const increment = () => adapter.incrementOne({ model, where: whereOpen(key), increment: { count } });
    if ((await increment()) !== null) return;
    const ended = { field: 'lastRequest', operator: 'lte', value: Date.now() } as const;
    await adapter.deleteMany({ model, where: [ended, { field: 'key', operator: 'starts_with', value: prefix }] });
    try {
      await adapter.create({ model, data: { key: prefix + key, count, lastRequest: Date.now() + windowMs } });
    } catch (error) {
      // Another request may have inserted the row first, so try to increment it.
      if ((await increment()) === null) throw error;
    }
  }

  return {
    async read(key) {
      const row = await adapter.findOne<{ count: number; lastRequest: number }>({ model, where: whereOpen(key) });
      const unwritten = local.read(key);
      return row === null ? unwritten : { count: row.count + (unwritten?.count ?? 0), endMs: row.lastRequest };
    },
    add: (key, amount, windowMs) =>
      add(key, amount, windowMs).catch((error: unknown) => {
        local.add(key, amount, windowMs);
        warn(error);
      }),
  };
}
