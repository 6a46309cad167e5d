import type { Follow, Sink } from './live-store.ts';
import { restarting } from './restarting.ts';

/** Thrown for a result that cannot be shown or refused until the cluster has answered a question. */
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
