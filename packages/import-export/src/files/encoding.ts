import { isUtf8 } from 'node:buffer';
import { type CliFailure, fail, UsageFailure } from '@kimberlite/tooling';
import iconv from 'iconv-lite';
import { refusingBinary, signatureBytes } from './binary-formats.ts';
import { quoted } from './field.ts';
import type { Input } from './input.ts';
import { decodingCheck, wideEncodingOf } from './transcode.ts';

// Decoding uses iconv-lite because TextDecoder lacks encodings that exports have, such as UTF-32 and most DOS code pages.

/** Parses --encoding. */
export function encodingName(name: string): string {
  if (/^utf-?8$/i.test(name)) return 'utf-8';
  if (!/^(hex|base64|binary)$/i.test(name) && iconv.encodingExists(name)) return name;
  throw new UsageFailure(`--encoding must name an encoding such as utf-8, windows-1252 or shift_jis, not "${name}".`);
}

/** The length of `bytes` without a UTF-8 sequence that may continue in the next chunk. */
function completeLength(bytes: Uint8Array): number {
  for (let at = bytes.length - 1; at >= Math.max(0, bytes.length - 3); at--) {
    if ((bytes[at] ?? 0) >= 0xc0) return at;
  }
  return bytes.length;
}

/**
 * The longest unfinished line, in bytes, that is carried over to the next chunk. A longer one is examined in pieces.
 */
const heldBytesMax = 65_536;

const utf8Sequence = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}/;
/**
 * Bytes that Windows-1252 does not define, more non-ASCII letters in a row than Western languages have, or one of
 * `³¹¾Ÿ` inside a word, where Central European encodings have letters.
 */
const notWestern =
  /[\x81\x8d\x8f\x90\x9d]|[\xc0-\xff]{4}|[\x80-\xff]{6}|[a-z\xe0-\xff][\xb3\xb9\xbe\x9f][a-z\xe0-\xff]{2}/;

/** The encoding that is most often mistaken for Windows-1252. */
const rival = 'windows-1250';
const decodeBytes = (latin1: string, encoding: string): string => iconv.decode(Buffer.from(latin1, 'latin1'), encoding);
const isDisputed = (word: string): boolean => decodeBytes(word, rival) !== decodeBytes(word, 'windows-1252');

/** Lines that are searched for a word that the two encodings read differently. */
const searchedLinesMax = 10_000;

/**
 * Clues to a file's encoding: the number of the first line with invalid UTF-8, with valid non-ASCII UTF-8, and with
 * bytes that are unlikely in Windows-1252.
 */
interface Evidence {
  invalid?: number;
  utf8?: number;
  foreign?: number;
  /**
   * A non-ASCII word to show to the user. `isDisputed` means that Windows-1250 and Windows-1252 decode it differently;
   * such a word is preferred.
   */
  example?: { readonly line: number; readonly word: string; readonly isDisputed: boolean };
}

async function gatherEvidence(input: Input): Promise<Evidence> {
  const found: Evidence = {};
  let [line, searched] = [1, 0];
  const findExample = (part: string, at: number): void => {
    if (found.example?.isDisputed === true || searched++ >= searchedLinesMax) return;
    const words = part.match(/[A-Za-z\x80-\xff]+/g)?.filter((word) => /[\x80-\xff]/.test(word)) ?? [];
    const disputed = words.find(isDisputed);
    if (disputed !== undefined) found.example = { line: at, word: disputed, isDisputed: true };
    found.example ??= { line: at, word: words[0] ?? '', isDisputed: false };
  };
  const examine = (bytes: Buffer): void => {
    const text = bytes.toString('latin1');
    const isPlain = isUtf8(bytes) && (found.utf8 !== undefined || !utf8Sequence.test(text));
    for (const [i, part] of isPlain ? [] : text.split('\n').entries()) {
      if (!/[\x80-\xff]/.test(part)) continue;
      if (isUtf8(Buffer.from(part, 'latin1'))) found.utf8 ??= line + i;
      else {
        found.invalid ??= line + i;
        findExample(part, line + i);
      }
      if (notWestern.test(part)) found.foreign ??= line + i;
    }
    for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1)) line += 1;
  };
  let rest = Buffer.alloc(0);
  for await (const chunk of input.chunks()) {
    const bytes = Buffer.concat([rest, chunk]);
    // Examine only up to the last line break where possible, so that no word is split between chunks.
    const length =
      bytes.length - bytes.lastIndexOf('\n') > heldBytesMax ? completeLength(bytes) : bytes.lastIndexOf('\n') + 1;
    examine(bytes.subarray(0, length));
    rest = bytes.subarray(length);
  }
  examine(rest);
  return found;
}

const notUtf8 = (line: number, rest: string, fix: string): CliFailure =>
  fail('NotText', `Line ${line} is not UTF-8 text${rest}.`, fix);

function guessNote({ line, word, isDisputed }: NonNullable<Evidence['example']>): string {
  const other = isDisputed ? `; ${rival} gives ${quoted(decodeBytes(word, rival))}` : '';
  const example = `${quoted(decodeBytes(word, 'windows-1252'))} on line ${line}`;
  return `The file is not UTF-8, and is read as windows-1252, which gives ${example}${other}. --encoding can change that.`;
}

/** Reads the file to its end, so that a byte which the encoding lacks is found before the first write. */
async function checkDecodes(input: Input, encoding: string): Promise<void> {
  const check = decodingCheck(encoding);
  for await (const text of decode(input.chunks(), encoding)) check(text);
}

/** Determines a file's encoding. It reads the whole file, because the first accent may be on the last line. */
export async function detectEncoding(
  input: Input,
  given: string | undefined,
): Promise<{ readonly encoding: string; readonly notes: readonly string[] }> {
  let head = Buffer.alloc(0);
  for await (const chunk of refusingBinary(input.chunks())) {
    head = Buffer.concat([head, chunk]);
    if (head.length >= signatureBytes) break;
  }
  const known = given ?? wideEncodingOf(head);
  if (known !== null && known !== 'utf-8') {
    await checkDecodes(input, known);
    return { encoding: known, notes: [] };
  }
  const { invalid, utf8, foreign, example } = await gatherEvidence(input);
  if (invalid === undefined) return { encoding: 'utf-8', notes: [] };
  const name = 'Name its encoding with --encoding, such as windows-1252, windows-1250, windows-1251, shift_jis or gbk.';
  if (given !== undefined) throw notUtf8(invalid, '', name);
  if (utf8 !== undefined) throw notUtf8(invalid, `, but line ${utf8} is`, `Correct the line. Or: ${name}`);
  if (foreign !== undefined) throw notUtf8(foreign, ', and does not look like Windows-1252', name);
  return { encoding: 'windows-1252', notes: example === undefined ? [] : [guessNote(example)] };
}

/** Decodes chunks, and drops a byte order mark. */
export async function* decode(chunks: AsyncIterable<Uint8Array>, encoding: string): AsyncGenerator<string> {
  const decoder = iconv.getDecoder(encoding);
  for await (const chunk of chunks) yield decoder.write(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length));
  yield decoder.end() ?? '';
}
