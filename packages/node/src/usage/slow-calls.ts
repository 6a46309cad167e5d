import { tracedQueriesMax, type Work } from '@kimberlite/adapter';
import type { Logger } from '@kimberlite/host';
import { type KernelState, outlineQuery, outlineTable } from '@kimberlite/kernel';

/** The log is written at this interval, with at most so many lines in all and for each tenant. */
export const slowLog = { intervalMs: 1_000, linesMax: 20, tenantLinesMax: 5 } as const;
/** Kinds of commands that a line lists. */
const commandKindsMax = 10;

/** Counts a tenant's commands by type and table, including the parts of transactions. */
function outlineCommands(state: KernelState, { tenantId, commands = [] }: Work): object | undefined {
  const counts = new Map<string, number>();
  for (const each of commands) {
    if (!each.ok || !('tenantId' in each.value) || each.value.tenantId !== tenantId) continue;
    const command = each.value;
    for (const part of command.type === 'Transaction' ? [command, ...command.commands] : [command]) {
      const { table } = part as { readonly table?: unknown };
      const kind = typeof table === 'string' ? `${part.type} ${outlineTable(state, tenantId, table)}` : part.type;
      if (counts.has(kind) || counts.size < commandKindsMax) counts.set(kind, (counts.get(kind) ?? 0) + 1);
    }
  }
  return counts.size === 0 ? undefined : Object.fromEntries(counts);
}

function outlineCaller({ caller }: Work): object | undefined {
  if (caller === undefined) return undefined;
  const { subject, issuer, role } = caller;
  // Do not log a visitor's subject, which is its IP address.
  return caller.isVisitor === true || role === 'visitor' ? { role: 'visitor' } : { subject, issuer, role };
}

function fieldsOf(state: KernelState, work: Work): Record<string, unknown> {
  const costliest = work.queries?.toSorted((a, b) => b.work - a.work).slice(0, tracedQueriesMax);
  return {
    tenantId: work.tenantId,
    kind: work.kind,
    function: work.parts === undefined ? work.name : [...work.parts].join(', '),
    commands: outlineCommands(state, work),
    queries: costliest?.map((trace) => outlineQuery(state, trace)),
    queryCount: costliest && work.queryCount,
    tookMs: Math.round(work.tookMs * 10) / 10,
    misses: work.misses,
    code: work.error,
    caller: outlineCaller(work),
  };
}

/** Logs each tenant's slowest calls. Tenants take turns, so a noisy one cannot hide another. */
export class SlowCalls {
  private readonly logger: Logger;
  /** The calls of this interval by tenant, slowest first. */
  private readonly waiting = new Map<number, Work[]>();
  /** By tenant: the number of its latest line, and its calls that were dropped since. */
  private readonly lastLines = new Map<number, number>();
  private readonly omitted = new Map<number, number>();
  private lines = 0;

  constructor(logger: Logger) {
    this.logger = logger;
  }

  /** Queues a slow call to be logged later, because this may run inside the sandbox or in the middle of a command. */
  add(work: Work): void {
    const calls = [...(this.waiting.get(work.tenantId) ?? []), work].sort((a, b) => b.tookMs - a.tookMs);
    this.omit(work.tenantId, calls.splice(slowLog.tenantLinesMax).length);
    this.waiting.set(work.tenantId, calls);
  }

  forget(tenantId: number): void {
    this.waiting.delete(tenantId);
    this.lastLines.delete(tenantId);
    this.omitted.delete(tenantId);
  }

  flush(state: KernelState): void {
    const lastLine = (tenantId: number): number => this.lastLines.get(tenantId) ?? 0;
    const turns = [...this.waiting].sort(([a], [b]) => lastLine(a) - lastLine(b));
    this.waiting.clear();
    const end = this.lines + slowLog.linesMax;
    for (let round = 0; round < slowLog.tenantLinesMax; round++) {
      for (const [tenantId, calls] of turns) {
        const work = calls[round];
        if (work === undefined) continue;
        if (this.lines < end) this.write(state, work);
        else this.omit(tenantId, 1);
      }
    }
  }

  private write(state: KernelState, work: Work): void {
    const { tenantId } = work;
    this.logger.write('info', 'a call was slow', { ...fieldsOf(state, work), omitted: this.omitted.get(tenantId) });
    this.omitted.delete(tenantId);
    this.lastLines.set(tenantId, ++this.lines);
  }

  private omit(tenantId: number, calls: number): void {
    if (calls > 0) this.omitted.set(tenantId, (this.omitted.get(tenantId) ?? 0) + calls);
  }
}
