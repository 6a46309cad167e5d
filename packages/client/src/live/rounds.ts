import { requestBodyBytesMax } from '@kimberlite/base';
import { answerOf } from '../calls/read-results.ts';
import { failure, KimberliteError } from '../session/failure.ts';
import type { LiveListener } from '../watch/watch-driver.ts';
import type { Follow, Sink } from './live-store.ts';
import type { RoundSource } from './live-types.ts';
import { restarting } from './restarting.ts';

/**
 * Lets a node run a live query. It updates all of the client's live queries of a tenant together, in rounds. If the
 * node does not support that, `older` follows the query instead. A replica starts a round only once it has reached the
 * position of a linearizable read and of every earlier round, so results never go back in time.
 */
export function inRounds<Result>(
  source: () => RoundSource<Result>,
  older: Follow<Result>,
  mayLag: boolean | undefined,
): Follow<Result> {
  return (sink, stopped) => restarting((signal) => join(source(), older, sink, signal, mayLag), stopped);
}

function join<Result>(
  source: RoundSource<Result>,
  older: Follow<Result>,
  sink: Sink<Result>,
  signal: AbortSignal,
  mayLag: boolean | undefined,
): Promise<void> {
  const { driver, tenantId, body, startBody } = source;
  if (body.length > requestBodyBytesMax) {
    const text = `The live query has ${body.length} bytes, but the limit is ${requestBodyBytesMax}. Make its input smaller.`;
    throw new KimberliteError(failure('RequestTooLarge', 'not-applied', text));
  }
  const watches = driver.watches();
  return new Promise((resolve, reject) => {
    const fallBack = (): void => void older(sink, signal).then(resolve, reject);
    const listener: LiveListener = {
      show: showIn(sink, source),
      unsupported: fallBack,
      // Use the fallback after `Overloaded`, which means that the client has reached its limit of watches.
      failed: (why) => (why.code === 'Overloaded' ? fallBack() : reject(new KimberliteError(why))),
    };
    const watch = watches.addLive(tenantId, body, listener, mayLag);
    signal.addEventListener('abort', () => {
      watches.end(watch);
      resolve();
    });
    driver
      .startQuery(startBody, tenantId)
      .then((result) => watches.start(watch, answerOf(result).answer.position))
      .catch(reject);
  });
}

/** Passes a round's result to the sink. A retryable error shows as loading, because the node runs the query again. */
const showIn =
  <Result>(sink: Sink<Result>, { resultOf, errorOf }: RoundSource<Result>): LiveListener['show'] =>
  (result, position) => {
    if (result === null || (!result.ok && result.error.retryable)) return sink.loading();
    try {
      if (!result.ok) throw errorOf(result.error);
      return sink.ready(resultOf(result.value, position));
    } catch (error) {
      return sink.failed(error);
    }
  };
