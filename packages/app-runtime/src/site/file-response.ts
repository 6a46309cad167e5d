import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { fresh } from 'fresh';
import Negotiator from 'negotiator';
import { combineRanges, parse as parseRange, type Range } from 'range-parser';
import type { Content } from './content-cache.ts';
import { isImmutable } from './hashed-names.ts';
import type { SiteFile } from './site-file.ts';

type HttpRequest = Pick<IncomingMessage, 'method' | 'headers'>;

export interface FileResponse {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;
  /** The bytes to send: of the compressed copy if there is one, or else of the file. */
  readonly body?: { readonly start: number; readonly end: number; readonly copy: Buffer | undefined };
}

/** The bit in range-parser's `code` for a range that lies outside the file. */
const outsideFile = 2;

/** The ranges that a header selects. A malformed header selects none. Null if they all lie outside the file. */
function rangesOf(header: string, size: number): readonly Range[] | null {
  const { code, ranges } = parseRange(size, header);
  return ranges.length === 0 && (code & outsideFile) !== 0 ? null : combineRanges(ranges);
}

/** A forced reload gets the whole file, even if its ETag matches. */
const isReload = ({ headers }: HttpRequest): boolean => /(^|,)\s*no-cache\s*(,|$)/.test(headers['cache-control'] ?? '');

/** Answers a GET or HEAD by its conditions, its range and the encodings that it accepts. */
export function responseFor(request: HttpRequest, file: SiteFile, { hash, copies }: Content): FileResponse {
  const etag = `"${hash}"`;
  const { range = '', 'if-range': rangeOf = etag, 'if-match': required = '*' } = request.headers;
  if (required !== '*' && !required.includes(etag)) return { status: 412, headers: {} };
  const hasRange = request.method === 'GET' && /^bytes=/i.test(range) && rangeOf === etag;
  const accepted = hasRange ? [] : new Negotiator(request).encodings(Object.keys(copies));
  const [encoding, copy] = Object.entries(copies).find(([name]) => accepted.includes(name)) ?? [];
  const headers: OutgoingHttpHeaders = {
    // A compressed copy gets a weak ETag, because two versions of Node may compress the same file differently.
    etag: copy === undefined ? etag : `W/${etag}`,
    'cache-control': isImmutable(file.name) ? 'public, max-age=31536000, immutable' : 'no-cache',
    vary: 'accept-encoding',
  };
  const validators = { getHeader: (name: string) => (name === 'etag' ? etag : undefined) };
  if (!isReload(request) && fresh(request.headers, validators)) return { status: 304, headers };
  const ranges = hasRange ? rangesOf(range, file.size) : [];
  if (ranges === null) return { status: 416, headers: { 'content-range': `bytes */${file.size}` } };
  // A server may answer malformed or several ranges with the whole file.
  const part = ranges.length === 1 ? ranges[0] : undefined;
  const [start, end] = part === undefined ? [0, copy?.length ?? file.size] : [part.start, part.end + 1];
  headers['content-type'] = file.type;
  headers['content-length'] = end - start;
  headers['x-content-type-options'] = 'nosniff';
  headers['accept-ranges'] = 'bytes';
  if (encoding !== undefined) headers['content-encoding'] = encoding;
  if (part !== undefined) headers['content-range'] = `bytes ${start}-${end - 1}/${file.size}`;
  const status = part === undefined ? 200 : 206;
  return request.method === 'HEAD' ? { status, headers } : { status, headers, body: { start, end, copy } };
}
