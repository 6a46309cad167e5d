import { setImmediate as nextIteration } from 'node:timers/promises';
import { assert } from '@kimberlite/base';
import { type KernelError, validateQuery } from '@kimberlite/kernel';
import { CliFailure, fail, type Reader } from '@kimberlite/tooling';
import { decodeQueryAnswer, encodeQuery } from '@kimberlite/wire';

const failure = ({ code, message, retryable }: KernelError): CliFailure => new CliFailure({ code, message, retryable });

/**
 * Reads a state in this process, such as a replayed backup. `answer` takes and returns the encodings that a node uses.
 */
export function stateReader(answer: (query: Uint8Array) => Uint8Array): Reader {
  const query = async (asked: unknown, options?: { readonly signal?: AbortSignal | undefined }): Promise<unknown> => {
    // Yield to the event loop before each query. The queries are synchronous, so Ctrl-C would otherwise never be
    // handled.
    await nextIteration();
    if (options?.signal?.aborted === true) throw fail('Aborted', 'The query was aborted.');
    const valid = validateQuery(asked);
    if (!valid.ok) throw failure(valid.error);
    const decoded = decodeQueryAnswer(answer(encodeQuery(valid.value)));
    assert(decoded.ok, 'an answer of this release can be decoded');
    if (!decoded.value.ok) throw failure(decoded.value.error);
    return decoded.value.value;
  };
  return { query: query as Reader['query'] };
}
