import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '@kimberlite/base/internal';
import { type OutputCursor, type OutputEntry, readLogs } from '@kimberlite/node';
import { type Endpoints, fail, type ReplicaRow, statusOf } from '@kimberlite/tooling';

/**
 * The pauses after a node had nothing more to send, and between two searches for nodes that have returned or joined.
 */
const pauseMs = { read: 200, discover: 2000 } as const;

export type NodeEntry = OutputEntry & { readonly replica: number };

export interface LogFollowerOptions {
  readonly endpoints: Endpoints;
  /** The number of earlier entries to print first. */
  readonly recent: number;
  readonly follows: boolean;
  /** Prints entries. The node that sent them is not asked for more until the returned promise resolves. */
  readonly print: (entries: readonly NodeEntry[]) => Promise<void>;
  readonly note: (text: string) => void;
}

/** Reads the output of every member. Each has its own connection, so an absent one delays no other. */
export class LogFollower {
  private readonly options: LogFollowerOptions;
  private readonly stopped = new AbortController();
  private readonly cursors = new Map<number, OutputCursor>();
  private readonly reading = new Set<number>();
  private readonly absent = new Set<number>();
  private refusal: Error | undefined;

  constructor(options: LogFollowerOptions) {
    this.options = options;
    setMaxListeners(0, this.stopped.signal);
  }

  readonly stop = (): void => this.stopped.abort();

  /** Rejects if a node refuses the token, or if none can be read at first. */
  async run(): Promise<void> {
    const { endpoints, recent, follows, print } = this.options;
    const { signal } = this.stopped;
    let status = await statusOf(endpoints);
    const earlier = status.replicas.map((): NodeEntry[] => []);
    await Promise.all(status.replicas.map((row, i) => this.read(status.cluster, row, earlier[i])));
    const sorted = earlier.flat().sort((a, b) => a.timeMs - b.timeMs);
    await print(sorted.slice(Math.max(0, sorted.length - recent)));
    if (this.cursors.size === 0 && !signal.aborted)
      throw fail(
        'Unavailable',
        'No node sent its logs.',
        'Check their release and `clientPortActions`, and try again.',
      );
    while (follows && !signal.aborted) {
      for (const row of status.replicas) if (!this.reading.has(row.replica)) void this.read(status.cluster, row);
      await sleep(pauseMs.discover, undefined, { signal }).catch(() => {});
      // Ask the discovered nodes too, because the given ones may be gone. A failure is ignored here: reading the known
      // nodes' logs reports an outage or an expired token.
      const urls = [
        ...new Set([...endpoints.urls, ...status.replicas.flatMap((row) => (row.reachable && row.via) || [])]),
      ];
      if (!signal.aborted) status = await statusOf({ ...endpoints, urls }).catch(() => status);
    }
    if (this.refusal !== undefined) throw this.refusal;
  }

  /**
   * Prints a node's entries until its connection ends, or only collects the recent ones in `earlier`. Never rejects.
   */
  private async read(cluster: string, row: ReplicaRow, earlier?: NodeEntry[]): Promise<void> {
    const { endpoints, recent, print, note } = this.options;
    const { signal } = this.stopped;
    const { replica } = row;
    this.reading.add(replica);
    try {
      if (!row.reachable) throw new Error(row.trouble);
      const request = {
        cluster,
        replica,
        endpoint: String(row.via),
        token: endpoints.token?.(),
        ca: endpoints.tls?.ca?.(),
      };
      // For a node that appears after the start, ask for all of its output, since none of it has been printed.
      const from = this.cursors.get(replica) ?? (earlier === undefined ? Number.MAX_SAFE_INTEGER : recent);
      for await (const answer of readLogs(request, from, signal)) {
        if (!answer.ok) {
          if (answer.again) throw new Error(answer.reason);
          // This connection's token has expired but was renewed meanwhile, so the next connection can use the new one.
          if (answer.code === 'Unauthenticated' && endpoints.token?.() !== request.token) return;
          this.refusal = fail(answer.code, `${answer.reason}.`);
          return this.stop();
        }
        this.cursors.set(replica, answer.cursor);
        if (this.absent.delete(replica)) note(`node ${replica} is back`);
        if (answer.skipped > 0) note(`node ${replica} dropped ${answer.skipped} lines before they were read`);
        const entries = answer.entries.map((entry) => ({ replica, ...entry }));
        if (earlier === undefined) await print(entries);
        else if (earlier.push(...entries) >= recent || !answer.hasMore) return;
        if (!answer.hasMore) await sleep(pauseMs.read, undefined, { signal });
      }
    } catch (error) {
      if (!signal.aborted && !this.absent.has(replica)) note(`node ${replica} cannot be read: ${errorMessage(error)}`);
      this.absent.add(replica);
    } finally {
      this.reading.delete(replica);
    }
  }
}
