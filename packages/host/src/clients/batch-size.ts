import { readQueryCall } from '@kimberlite/wire';

/** A call's name starts at this offset or before, after the headers and the tenant id. */
const nameOffsetMax = 15;
const underscore = 0x5f;
/** The most queries that are counted in one `_batch`. The function runner refuses a larger batch anyway. */
const countedMax = 64;
/** Each query of a batch is two JSON strings. */
const quotesPerQuery = 4;

/**
 * The number of queries in a `_batch` call beyond its first, or 0 for any other body. It counts quotes instead of
 * parsing the JSON input, because parsing can take long and is left to the sandbox.
 */
export function furtherQueries(body: Uint8Array): number {
  const call = body.lastIndexOf(underscore, nameOffsetMax) < 0 ? null : readQueryCall(body);
  if (call?.name !== '_batch') return 0;
  let quotes = 0;
  for (let at = 0; at < call.input.length && quotes < countedMax * quotesPerQuery; at++) {
    if (call.input[at] === '\\') at += 1;
    else if (call.input[at] === '"') quotes += 1;
  }
  return Math.max(0, Math.floor(quotes / quotesPerQuery) - 1);
}
