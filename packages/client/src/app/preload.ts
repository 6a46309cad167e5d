import type { KernelError } from '@kimberlite/language';
import type { FunctionOptions } from '../functions/function-calls.ts';
import type { AnyFunctions } from '../functions/function-types.ts';
import { errorOf, loading } from '../functions/live-call.ts';
import { encodeInput } from '../functions/results.ts';
import { decodeValue, encodeValue } from '../functions/values.ts';
import type { FunctionsClient, ListOptions, PreloadedResults, PreloadQuery } from './client-types.ts';
import { listSnapshot, type PageResult, type Snapshot } from './growing-list.ts';
import { type Asked, keyOf, pageSizeOf } from './query-key.ts';

/** What the built-in query `_batch` returns. Each result is encoded text, or an error. */
interface Batch {
  readonly caller: string;
  readonly results: readonly (string | KernelError)[];
}

type Call = (name: string, input: unknown, options: unknown) => Promise<unknown>;

/**
 * Runs up to 64 queries on one state, for rendering on a server. Resolves with JSON text that is safe inside a
 * `<script>` element. A query that rejects or is refused is preloaded as `failed`.
 * @param from A client, or the `call` of a route.
 * @throws {@link KimberliteError} with `FunctionFailed` if a handler throws.
 * @example
 * const preloaded = await preload<typeof app>(client, [['me'], ['feed', {}, { pageSize: 20 }]], { token });
 */
export async function preload<App = AnyFunctions>(
  from: FunctionsClient<App> | ((...args: never) => Promise<unknown>),
  queries: readonly PreloadQuery<NoInfer<App>>[],
  options?: Omit<FunctionOptions, 'idempotencyKey' | 'retryRejected'>,
): Promise<string> {
  const asked = (queries as readonly (readonly [string, unknown?, ListOptions?])[]).map(
    ([name, input, given]): Asked => {
      const pageSize = given?.mayLag === undefined ? given && pageSizeOf(given) : given.pageSize;
      return given?.mayLag ? [name, input, pageSize, true] : [name, input, pageSize];
    },
  );
  const calls = asked.map(([name, input, size]) => [
    name,
    encodeInput(size === undefined ? input : { ...(input as object), page: { size } }),
  ]);
  const batch = await (typeof from === 'function'
    ? (from as Call)('_batch', calls, options)
    : (from.api as unknown as { _batch: (input: unknown, options: unknown) => unknown })._batch(calls, options));
  return encodeValue([asked, batch]).replaceAll('<', '\\u003c');
}

/** The caller's id, and each query with its state. */
export function parsePreloaded(preloaded: string): [caller: string, results: [Asked, Snapshot][]] {
  const [queries, { caller, results }] = decodeValue(preloaded) as [Asked[], Batch];
  const snapshotOf = ([, , pageSize]: Asked, result: string | KernelError = ''): Snapshot => {
    if (typeof result !== 'string') return { status: 'failed', value: undefined, error: errorOf(result) };
    let value = decodeValue(result);
    if (pageSize !== undefined) {
      const { rows, hasMore, end } = value as PageResult;
      value = { rows, hasMore, ends: [end], isLoadingMore: false };
    }
    return { status: 'ready', value, position: 0 };
  };
  return [caller, queries.map((asked, at) => [asked, snapshotOf(asked, results[at])])];
}

/**
 * Reads the text from {@link preload} without a client. The `Provider` of `kimberlite/react` does this for its hooks.
 */
export function readPreloaded(preloaded?: string): PreloadedResults {
  const results = new Map(
    preloaded ? parsePreloaded(preloaded)[1].map(([asked, result]) => [keyOf(asked), result]) : [],
  );
  const find = (...asked: Asked): Snapshot => results.get(keyOf(asked)) ?? loading;
  return {
    query: find,
    list: (name, input, options) => listSnapshot(find(name, input, pageSizeOf(options)), () => {}),
  };
}
