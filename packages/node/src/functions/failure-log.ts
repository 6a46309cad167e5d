import { type FunctionRun, messageLengthMax } from '@kimberlite/functions/runtime';
import type { Logger } from '@kimberlite/host';
import { applicationPlaces, placeOf } from '../modules/application-code.ts';

/** Each function may log this many failures in this time, so that a hot one neither fills the disk nor hides the others. */
const linesMax = 5;
const windowMs = 10_000;

interface Window {
  readonly startMs: number;
  failures: number;
}

/** Logs the failures of an application's code. Its own text stays out of `msg` and `stack`, of which `sysdump` copies parts. */
export class FailureLog {
  /** By function. Errors outside any call share the empty name. */
  private readonly windows = new Map<string, Window>();
  private readonly logger: Logger;

  constructor(logger: Logger) {
    this.logger = logger;
  }

  failed({ name, tenantId }: FunctionRun, { message, site, stack }: NonNullable<FunctionRun['error']>): void {
    const admitted = this.admit(name);
    if (admitted === null) return;
    const [first = placeOf(site) ?? site, ...callers] = applicationPlaces(stack);
    const fields = { function: name, tenantId, error: message, site: first, ...(callers.length > 0 && { callers }) };
    this.logger.write('warn', 'a function failed', { ...fields, ...admitted });
  }

  /** Logs an error of a timer or promise that a handler or the module has left behind. */
  uncaught(error: unknown): void {
    const admitted = this.admit('');
    if (admitted === null) return;
    const isError = error instanceof Error;
    const text = isError ? String(error.message) : typeof error === 'object' ? 'not an Error' : String(error);
    const [site] = applicationPlaces(isError ? error.stack : undefined);
    const fields = { error: text.slice(0, messageLengthMax), site, ...admitted };
    this.logger.write('warn', 'a timer or promise of the functions module failed', fields);
  }

  /** Lets the failures of a new module show at once. */
  reset(): void {
    this.windows.clear();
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
