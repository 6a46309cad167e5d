import type { Result } from '@kimberlite/base';
import type { KernelError, Parsed, QueryTrace } from '@kimberlite/kernel';

export const workKinds = ['write', 'query', 'function', 'live', 'timer'] as const;
export type WorkKind = (typeof workKinds)[number];

/** The costliest queries of one call that are kept. */
export const tracedQueriesMax = 3;

export interface WorkCaller {
  readonly subject: string | null;
  readonly issuer: string | null;
  readonly role: string;
  readonly isVisitor?: true;
}

/** What one call has cost in all its slices. A request's consecutive commands for one tenant are one call. */
export class Work {
  readonly kind: WorkKind;
  readonly tenantId: number;
  caller: WorkCaller | undefined;
  tookMs = 0;
  misses = 0;
  /**
   * `name` is the called function, set once the module is known to have it. `parts` names the functions in a `_batch`
   * call.
   */
  name: string | undefined = undefined;
  parts: Set<string> | undefined = undefined;
  /** For a write, all commands of its request, including those of other tenants. */
  commands: readonly Result<Parsed, KernelError>[] | undefined = undefined;
  /** The latest query, and the costliest ones before it. */
  queries: QueryTrace[] | undefined = undefined;
  queryCount = 0;
  /** The code of its latest error. */
  error: string | undefined = undefined;

  constructor(kind: WorkKind, tenantId: number, caller?: WorkCaller) {
    this.kind = kind;
    this.tenantId = tenantId;
    this.caller = caller;
  }

  addQuery(trace: QueryTrace): void {
    const queries = (this.queries ??= []);
    this.queryCount += 1;
    if (queries.length <= tracedQueriesMax) return void queries.push(trace);
    const cheapest = queries.reduce((least, each) => (each.work < least.work ? each : least));
    queries[queries.indexOf(cheapest)] = trace;
  }
}

/** A tenant's counts, and its milliseconds for each kind of work. */
export type Usage = Record<'calls' | 'errors' | 'misses' | WorkKind, number>;

export const noUsage = (): Usage => ({
  calls: 0,
  errors: 0,
  misses: 0,
  write: 0,
  query: 0,
  function: 0,
  live: 0,
  timer: 0,
});
