import { isUtf8 } from 'node:buffer';
import { validateHeaderValue } from 'node:http';
import { brotliDecompressSync, constants, inflateRawSync, inflateSync } from 'node:zlib';
import { responseHeaderBytesMax } from '../protocol/limits.ts';
import type { ResponseHead } from '../protocol/messages.ts';

/** These headers of a handler's response are dropped, because the node frames the response itself. */
const framingHeaders = ['connection', 'keep-alive', 'trailer', 'transfer-encoding', 'upgrade'];
/** Bytes that are read and produced to test an encoding. */
const sampleBytes = 4096;

/** Headers whose value is a URL, or ends in one. */
const urlHeaders = ['location', 'content-location', 'refresh'];

/**
 * Percent-encodes the non-ASCII characters of a URL in a header. Each character of a header is sent as one byte, so a
 * browser would follow `/café` to `/caf%E9`, which is another path. A value that already spells out the bytes of UTF-8,
 * as one copied from another message does, stays as it is.
 */
const escapeUrl = (value: string): string =>
  isUtf8(Buffer.from(value, 'latin1')) ? value : value.replace(/[\x80-\xff]+/g, encodeURIComponent);

/** The head of a response that has only a text. */
export const plainHead = (contentType: string): ResponseHead => ({
  status: 200,
  headers: [['content-type', contentType]],
  length: undefined,
  encoding: undefined,
});

export function headOf(response: Response): ResponseHead {
  const head: ResponseHead = { status: response.status, headers: [], length: undefined, encoding: undefined };
  let bytes = 0;
  for (const [name, value] of response.headers) {
    if (framingHeaders.includes(name)) continue;
    validateHeaderValue(name, value);
    bytes += name.length + value.length;
    if (name === 'content-length') head.length = /^\d{1,15}$/.test(value) ? Number(value) : undefined;
    else if (name === 'content-encoding') head.encoding = value;
    else if (urlHeaders.includes(name) && response.type === 'default') head.headers.push([name, escapeUrl(value)]);
    else head.headers.push([name, value]);
  }
  if (bytes > responseHeaderBytesMax)
    throw new RangeError(`the response has more than ${responseHeaderBytesMax} bytes of headers; send fewer`);
  // Drop the encoding and length of a fetched response. On every runtime `fetch` has already decoded these encodings,
  // even if the result is itself a compressed file.
  if (response.type !== 'default' && /^(gzip|deflate|br)$/i.test(head.encoding ?? ''))
    head.encoding = head.length = undefined;
  return head;
}

export const isTestedEncoding = (encoding = ''): boolean => /(gzip|zstd|deflate|br)$/i.test(encoding);

/**
 * Whether a body that starts with these bytes may really have this `Content-Encoding`. The header can be wrong: a
 * handler may copy it from a fetched response whose body `fetch` has already decoded.
 */
export function mayBeEncoded(encoding: string, start: Uint8Array, isComplete: boolean): boolean {
  const sample = start.subarray(0, sampleBytes);
  const isPartial = !isComplete || sample.length < start.length;
  const startsWith = (...magic: number[]): boolean => magic.every((byte, i) => (sample[i] ?? byte) === byte);
  const decodes = (decode: typeof inflateSync, finishFlush: number): boolean => {
    try {
      decode(sample, { maxOutputLength: sampleBytes, ...(isPartial && { finishFlush }) });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_BUFFER_TOO_LARGE') return false;
    }
    // Treat a sample that looks like text as not encoded, although the decoder has accepted it. These formats have no
    // signature, so some plain texts are a valid start.
    return sample.length < 8 || !isUtf8(sample) || sample.some((byte) => byte < 9);
  };
  switch (encoding.split(',').at(-1)?.trim().toLowerCase()) {
    case 'gzip':
    case 'x-gzip':
      return startsWith(0x1f, 0x8b);
    case 'zstd':
      // The second form is a skippable frame.
      return startsWith(0x28, 0xb5, 0x2f, 0xfd) || startsWith(sample[0] ?? 0, 0x2a, 0x4d, 0x18);
    case 'deflate':
      return [inflateSync, inflateRawSync].some((decode) => decodes(decode, constants.Z_SYNC_FLUSH));
    case 'br':
      return decodes(brotliDecompressSync, constants.BROTLI_OPERATION_FLUSH);
    default:
      return true;
  }
}
