import type { KernelError } from '@kimberlite/language';
import type { Effort } from './plan/effort.ts';

/** What a query has cost so far, and how it finds its rows. It changes until the query has ended. */
export type QueryTrace = Readonly<Pick<Effort, 'query' | 'route' | 'examined' | 'work'>>;

/**
 * An observer that learns which query, tenant or timer the kernel is working on. It must not read or change any state.
 */
export interface Tracer {
  queryStarted(trace: QueryTrace): void;
  /** The timers and expiries that follow are this tenant's. */
  turnStarted(tenantId: number): void;
  timerRan(error: KernelError | undefined): void;
}

/** A caller sets the tracer around one synchronous piece of work. No result depends on it. */
export const tracing: { tracer: Tracer | null } = { tracer: null };
