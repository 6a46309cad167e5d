import { errorMessage } from '@kimberlite/base/internal';
import type { LogsBatch } from '@kimberlite/wire';
import type { AdminClient } from '../session/admin-client.ts';
import type { NodeView } from '../session/cluster-survey.ts';

/** Lines kept of each node, so that a flood on one does not displace the others'. */
const linesMax = 200;

export type LogLine = LogsBatch['entries'][number] & { readonly id: number; readonly replica: number };

interface NodeLog {
  lines: readonly LogLine[];
  cursor: LogsBatch['cursor'] | null;
  isReading: boolean;
  isFlooded: boolean;
  problem: string | null;
}

/**
 * The latest lines of all nodes that match one filter. Each node has its own stream, so an absent one delays no other.
 */
export class LogFeed {
  private readonly client: Pick<AdminClient, 'logs'>;
  private readonly filter: Readonly<Record<string, string>>;
  private readonly changed: () => void;
  private readonly logs = new Map<number, NodeLog>();
  private nextId = 0;

  constructor(client: Pick<AdminClient, 'logs'>, filter: Readonly<Record<string, string>>, changed: () => void) {
    this.client = client;
    this.filter = filter;
    this.changed = changed;
  }

  get hasAnswer(): boolean {
    return [...this.logs.values()].some(({ cursor }) => cursor !== null);
  }

  /** Newest first. */
  lines(): readonly LogLine[] {
    return [...this.logs.values()].flatMap(({ lines }) => lines).sort((a, b) => b.timeMs - a.timeMs || b.id - a.id);
  }

  /** Why the node's lines may be incomplete, or null. */
  noteOn({ replica, problem }: NodeView): string | null {
    const log = this.logs.get(replica);
    const why = problem ?? log?.problem;
    if (why) return `Replica ${replica} cannot be read: ${why}.`;
    return log?.isFlooded
      ? `Replica ${replica} has printed more than this page shows. Search its output, or run kimberlite logs.`
      : null;
  }

  /** Opens a log stream to each reachable node that has none, resuming where that node's last stream ended. */
  follow(nodes: readonly NodeView[], signal: AbortSignal): void {
    for (const { replica, askedUrl } of nodes) {
      const log = this.logs.get(replica) ?? {
        lines: [],
        cursor: null,
        isReading: false,
        isFlooded: false,
        problem: null,
      };
      this.logs.set(replica, log);
      if (askedUrl !== undefined && !log.isReading) void this.read(replica, askedUrl, log, signal);
    }
  }

  private async read(replica: number, adminUrl: string, log: NodeLog, signal: AbortSignal): Promise<void> {
    const query = new URLSearchParams({
      ...this.filter,
      ...(log.cursor && { run: log.cursor.run, next: `${log.cursor.next}` }),
    });
    log.isReading = true;
    try {
      for await (const { entries, cursor, hasGap } of this.client.logs(adminUrl, `${query}`, signal)) {
        log.lines = [...log.lines, ...entries.map((entry) => ({ id: this.nextId++, replica, ...entry }))].slice(
          -linesMax,
        );
        log.cursor = cursor;
        log.isFlooded ||= hasGap;
        log.problem = null;
        this.changed();
      }
    } catch (error) {
      if (!signal.aborted) log.problem = errorMessage(error);
    }
    log.isReading = false;
  }
}
