import { type FunctionRun, messageLengthMax } from '@kimberlite/functions/runtime';
import type { Logger } from '@kimberlite/host';
import type { LateFault } from '../containment/contain-application.ts';
import { applicationPlaces, placeOf, placesOf } from '../containment/places.ts';
import type { HandlerOutput } from '../output/handler-output.ts';

/**
 * Each function may log this many failures in this time, so that a hot one neither fills the disk nor hides the others.
 */
const linesMax = 5;
const windowMs = 10_000;

interface Window {
  readonly startMs: number;
  failures: number;
}

/**
 * Logs the failures of an application's code. The application's error text is kept out of the log fields `msg` and
 * `stack`, because `kimberlite sysdump` copies parts of them into bug reports.
 */
export class FailureLog {
  /**
   * The current rate-limit window of each function. Errors of callbacks that run after a function has returned have a
   * separate window.
   */
  private readonly windows = new Map<string, Window>();
  private readonly logger: Logger;
  private readonly output: HandlerOutput;

  constructor(logger: Logger, output: HandlerOutput) {
    this.output = output;
    this.logger = logger;
  }

  failed({ name, tenantId }: FunctionRun, { message, site, stack }: NonNullable<FunctionRun['error']>): void {
    const admitted = this.admit(name);
    this.keep(name, tenantId, message, admitted === null ? undefined : stack);
    if (admitted === null) return;
    const [first = placeOf(site) ?? site, ...callers] = applicationPlaces(stack);
    const fields = { function: name, tenantId, error: message, site: first, ...(callers.length > 0 && { callers }) };
    this.logger.write('warn', 'a function failed', { ...fields, ...admitted });
  }

  /**
   * Logs an error from a callback that ran after its handler or module had returned. If the stack has no application
   * frame, as for a socket error, the function's definition is given as the location.
   */
  late({ owner, message, stack }: LateFault, module: string): void {
    const admitted = this.admit(`late ${owner?.name ?? ''}`);
    this.keep(owner?.name, undefined, message, admitted === null ? undefined : stack);
    if (admitted === null) return;
    const site = applicationPlaces(stack)[0] ?? placeOf(owner?.site ?? '') ?? placesOf(stack)[0];
    const fields = { function: owner?.name, error: message.slice(0, messageLengthMax), site, ...admitted };
    this.logger.write('warn', `a timer or promise of ${module} failed`, fields);
  }

  /** Resets the rate limits, so that the failures of a newly loaded module are logged at once. */
  reset(): void {
    this.windows.clear();
  }

  /**
   * Records a failure for `kimberlite logs`, which shows all of them. Callers omit `stack` for failures beyond the
   * log's rate limit, because parsing it is costly.
   */
  private keep(name: string | undefined, tenantId: number | undefined, message: string, stack?: string): void {
    const text = [message.slice(0, messageLengthMax), ...applicationPlaces(stack)].join('\nat ');
    this.output.add({ stream: 'error', function: name, tenantId, text });
  }

  /**
   * Applies the function's log rate limit. Returns null if the line must be dropped. For the first line of a window,
   * `omitted` is the number that the previous window dropped.
   */
  private admit(name: string): { readonly omitted?: number } | null {
    const nowMs = performance.now();
    const window = this.windows.get(name);
    if (window !== undefined && nowMs - window.startMs < windowMs) {
      window.failures += 1;
      return window.failures <= linesMax ? {} : null;
    }
    this.windows.set(name, { startMs: nowMs, failures: 1 });
    const omitted = (window?.failures ?? 0) - linesMax;
    return omitted > 0 ? { omitted } : {};
  }
}
