import { fail } from '@kimberlite/tooling';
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

/**
 * Returns a function that throws if a piece of decoded text contains U+FFFD, which a decoder substitutes for invalid
 * bytes. Pass the pieces in order, so that it can count lines. Unicode encodings are not checked, because the file
 * itself may contain U+FFFD.
 */
export function decodingCheck(encoding: string): (text: string) => string {
  if (/^(utf|ucs|cesu|unicode|gb.?18030)/i.test(encoding)) return (text) => text;
  let line = 1;
  return (text) => {
    const [valid = ''] = text.split('\ufffd', 1);
    line += valid.split('\n').length - 1;
    if (valid.length === text.length) return text;
    throw fail(
      'NotText',
      `Line ${line} has bytes that are not ${encoding}.`,
      'Correct the line, or name another --encoding.',
    );
  };
}

/** Converts a stream to UTF-8 if it is in the given encoding or in UTF-16. Other bytes pass unchanged. */
export async function* asUtf8(
  input: AsyncIterable<Uint8Array | string>,
  given?: string,
): AsyncGenerator<Uint8Array | string> {
  let decoder: ReturnType<typeof iconv.getDecoder> | null | undefined;
  const checked = decodingCheck(given ?? 'utf');
  for await (const chunk of input) {
    const bytes = Buffer.from(chunk);
    if (decoder === undefined) {
      const encoding = given ?? wideEncodingOf(bytes) ?? 'utf-8';
      // Loaded only when needed, because its tables would slow the start of every command.
      decoder = encoding === 'utf-8' ? null : (await import('iconv-lite')).default.getDecoder(encoding);
    }
    yield decoder === null ? bytes : checked(decoder.write(bytes));
  }
  const rest = checked(decoder?.end() ?? '');
  if (rest !== '') yield rest;
}
