import { requestBodyBytesMax } from '@kimberlite/base';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import { sleep } from '../transport/timers.ts';
import type { WriteOptions, WriteResult } from './call-types.ts';
import type { Expiry } from './write-types.ts';
import { copyInput } from './copy-input.ts';

/**
 * Options for `load`. `timeoutMs` applies to each batch. With an `idempotencyKey`, loading the same rows again skips
 * the batches that are stored.
 */
export type LoadOptions = WriteOptions & Expiry<number | Date>;

/** The result of `load`. */
export interface Loaded {
  /** The number of rows inserted. */
  readonly count: number;
  /** The number of commands that it took. Each was atomic by itself. */
  readonly batches: number;
  /** The position of the last batch, or null if there were no rows. */
  readonly position: number | null;
}

type Insert = (rows: readonly object[], options: WriteOptions) => Promise<WriteResult>;

/** The most rows in a batch: few enough that the primary commits it together with other clients' writes. */
const batchRowsMax = 1_000;
const batchBytesMax = requestBodyBytesMax / 2;
/** The most that a value takes in a request, apart from its text or its members. */
const valueBytes = 9;
/** `sizeOf` stops at this depth. A value that is nested deeper is invalid, and may contain itself. */
const depthMax = 34;

/** An upper bound on the bytes that a value takes in a request. Counting stops once it exceeds a batch. */
function sizeOf(value: unknown, depth = 0): number {
  if (typeof value === 'string') return valueBytes + 3 * value.length;
  if (typeof value !== 'object' || value === null) return valueBytes;
  if (value instanceof Uint8Array) return valueBytes + value.length;
  if (value instanceof Date) return sizeOf('+000000-00-00T00:00:00.000000Z');
  if (depth > depthMax) return batchBytesMax;
  let bytes = valueBytes;
  for (const name in value) {
    bytes += (Array.isArray(value) ? 0 : sizeOf(name)) + sizeOf((value as Record<string, unknown>)[name], depth + 1);
    if (bytes > batchBytesMax) break;
  }
  return bytes;
}

async function* batchesOf(rows: Iterable<object> | AsyncIterable<object>): AsyncGenerator<readonly object[]> {
  let batch: object[] = [];
  let bytes = 0;
  for await (const row of rows) {
    const size = sizeOf(row);
    if (batch.length === batchRowsMax || (batch.length > 0 && bytes + size > batchBytesMax)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(copyInput(row));
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}

/** Waits whenever the tenant's rate quota is used up. */
async function insertWithinRate(insert: Insert, rows: readonly object[], options: WriteOptions): Promise<WriteResult> {
  for (;;) {
    try {
      return await insert(rows, options);
    } catch (error) {
      const waitMs =
        error instanceof KimberliteError && error.code === 'QuotaExceeded' && error.details['retryAfterMs'];
      if (typeof waitMs !== 'number') throw error;
      await sleep(waitMs);
    }
  }
}

/** Turns a batch's error into an error of the whole load, with rows counted from the start of the load. */
function afterLoaded(error: KimberliteError, loaded: number): KimberliteError {
  const renumber = (text: string): string =>
    text.replace(/^rows\[(\d+)\]/, (_, i: string) => `rows[${loaded + Number(i)}]`);
  const places = ['at', 'path'].flatMap((name) => {
    const place = error.details[name];
    return typeof place === 'string' ? [[name, renumber(place)] as const] : [];
  });
  const next = error.outcome === 'unknown' ? ', and the next batch may be' : '';
  return new KimberliteError({
    code: error.code,
    message: `${renumber(error.message)} (load is not atomic: the first ${loaded} rows are stored${next})`,
    retryable: error.retryable && loaded === 0,
    outcome: loaded === 0 ? error.outcome : 'unknown',
    ...(error.position !== null && { position: error.position }),
    details: { ...error.details, ...Object.fromEntries(places), loaded },
  });
}

/** Sends one batch at a time, so that a failure leaves exactly the rows before it. */
export async function loadRows(
  insert: Insert,
  rows: Iterable<object> | AsyncIterable<object>,
  { idempotencyKey, ...options }: LoadOptions = {},
): Promise<Loaded> {
  if (typeof rows !== 'object' || rows === null || !(Symbol.iterator in rows || Symbol.asyncIterator in rows)) {
    throw new KimberliteError(invalidOption('load: the rows must be a list, an iterable or an async iterable'));
  }
  if ('returning' in options)
    throw new KimberliteError(invalidOption('returning: load returns no rows; use insertMany'));
  let done: Loaded = { count: 0, batches: 0, position: null };
  for await (const batch of batchesOf(rows)) {
    const each =
      idempotencyKey === undefined ? options : { ...options, idempotencyKey: `${idempotencyKey}/${done.batches}` };
    const { position } = await insertWithinRate(insert, batch, each).catch((error: unknown) => {
      throw error instanceof KimberliteError ? afterLoaded(error, done.count) : error;
    });
    done = { count: done.count + batch.length, batches: done.batches + 1, position };
  }
  return done;
}
