import type { Follow, Sink } from './live-store.ts';
import { restarting } from './restarting.ts';

/**
 * Thrown for a live result with a value that the table's definition does not allow. Whether that is an error depends on
 * whether the table was altered; `decided` resolves once the cluster has said so.
 */
export class Undecided extends Error {
  readonly decided: Promise<unknown>;

  constructor(decided: Promise<unknown>) {
    super('the result is undecided');
    this.decided = decided;
  }
}

/** Shows an undecided result as loading, and starts following again once it is decided. */
export function restartedWhenDecided<Result>(follow: Follow<Result>): Follow<Result> {
  const attempt = (sink: Sink<Result>, signal: AbortSignal): Promise<void> =>
    new Promise((resolve, reject) => {
      const failed: Sink<Result>['failed'] = (error) => {
        if (!(error instanceof Undecided)) return sink.failed(error);
        error.decided.then(() => resolve(), reject);
        return sink.loading();
      };
      const own = Object.assign((result: Result) => sink(result), sink, { failed });
      follow(own, signal).then(resolve, reject);
    });
  return (sink, stopped) => restarting((signal) => attempt(sink, signal), stopped);
}
