import type iconv from 'iconv-lite';

/** UTF-16 or UTF-32 as the start of a file shows it: by a byte order mark, or by the zero bytes of ASCII letters. */
export function wideEncodingOf(head: Uint8Array): string | null {
  const start = Buffer.from(head.subarray(0, 8)).toString('latin1');
  if (start.startsWith('\xff\xfe\0\0')) return 'utf-32le';
  if (start.startsWith('\0\0\xfe\xff')) return 'utf-32be';
  if (/^\xff\xfe|^[^\0]\0[^\0]\0/.test(start)) return 'utf-16le';
  if (/^\xfe\xff|^\0[^\0]\0[^\0]/.test(start)) return 'utf-16be';
  return null;
}

/** Converts a stream to UTF-8 if it is in the given encoding or in UTF-16. Other bytes pass unchanged. */
export async function* asUtf8(
  input: AsyncIterable<Uint8Array | string>,
  given?: string,
): AsyncGenerator<Uint8Array | string> {
  let decoder: ReturnType<typeof iconv.getDecoder> | null | undefined;
  for await (const chunk of input) {
    const bytes = Buffer.from(chunk);
    if (decoder === undefined) {
      const encoding = given ?? wideEncodingOf(bytes) ?? 'utf-8';
      // Loaded only when needed, because its tables would slow the start of every command.
      decoder = encoding === 'utf-8' ? null : (await import('iconv-lite')).default.getDecoder(encoding);
    }
    yield decoder === null ? bytes : decoder.write(bytes);
  }
  const rest = decoder?.end() ?? '';
  if (rest !== '') yield rest;
}
