import { type FunctionRun, messageLengthMax } from '@kimberlite/functions/runtime';
import type { Logger } from '@kimberlite/host';
import type { LateFault } from '../containment/contain-application.ts';
import { applicationPlaces, placeOf, placesOf } from '../containment/places.ts';
import type { HandlerOutput } from '../logging/handler-output.ts';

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
 * Logs the failures of an application's code. Its own text stays out of `msg` and `stack`, of which `sysdump` copies
 * parts.
 */
export class FailureLog {
  /** The current window of each function. A function's late errors have a separate one. */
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
   * Logs an error of a callback that a handler or a module has left behind. The error of a socket has no frame of its
   * creator.
   */
  late({ owner, message, stack }: LateFault, module: string): void {
    const admitted = this.admit(`late ${owner?.name ?? ''}`);
    this.keep(owner?.name, undefined, message, admitted === null ? undefined : stack);
    if (admitted === null) return;
    const site = applicationPlaces(stack)[0] ?? placeOf(owner?.site ?? '') ?? placesOf(stack)[0];
    const fields = { function: owner?.name, error: message.slice(0, messageLengthMax), site, ...admitted };
    this.logger.write('warn', `a timer or promise of ${module} failed`, fields);
  }

  /** Lets the failures of a new module show at once. */
  reset(): void {
    this.windows.clear();
  }

  /** `kimberlite logs` shows every failure. Those that the log drops have no stack, which is costly to parse. */
  private keep(name: string | undefined, tenantId: number | undefined, message: string, stack?: string): void {
    const text = [message.slice(0, messageLengthMax), ...applicationPlaces(stack)].join('\nat ');
    this.output.add({ stream: 'error', function: name, tenantId, text });
  }

  /** Null if the line must be dropped. The first line of a window counts those that the previous window dropped. */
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
