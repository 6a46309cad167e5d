const newline = 0x0a;

/**
 * Decodes UTF-8 and drops a byte order mark. Returns null for invalid bytes, because a lenient decoder would silently
 * change the letters of another encoding.
 */
export function textOf(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

export const notText = 'is not UTF-8 text. Convert it first, as in: iconv -f latin1 -t utf-8';

const bytesOf = (chunk: Uint8Array | string): Uint8Array => (typeof chunk === 'string' ? Buffer.from(chunk) : chunk);

export async function readWhole(input: AsyncIterable<Uint8Array | string>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of input) chunks.push(bytesOf(chunk));
  return Buffer.concat(chunks);
}

/**
 * Yields each line without its newline. Some versions of `readline` also split at U+2028, which may occur inside a
 * JSON string.
 */
export async function* readLines(input: AsyncIterable<Uint8Array | string>): AsyncGenerator<Uint8Array, undefined> {
  let begun: Uint8Array[] = [];
  for await (const chunk of input) {
    const bytes = bytesOf(chunk);
    let from = 0;
    for (let end = bytes.indexOf(newline); end !== -1; end = bytes.indexOf(newline, from)) {
      yield Buffer.concat([...begun, bytes.subarray(from, end)]);
      begun = [];
      from = end + 1;
    }
    if (from < bytes.length) begun.push(bytes.subarray(from));
  }
  if (begun.length > 0) yield Buffer.concat(begun);
  return undefined;
}
