import { CliFailure, fail } from '@kimberlite/tooling';
import { Tokenizer, TokenParser, TokenType } from '@streamparser/json';
import { Numeral } from './field.ts';
import { isLongInteger, isUnstorable, keepSpellings, unstorableInText } from './json-numbers.ts';
import { recordBytesMax } from './limits.ts';

/** A top-level JSON value, or an element of a top-level array. */
export interface JsonItem {
  /** The line on which it starts. */
  readonly line: number;
  /**
   * The parsed value. A number that is a direct member becomes a `Numeral` if parsing would change its spelling, as
   * with `1.10`. A more deeply nested number does so only if parsing would change its value.
   */
  readonly value: unknown;
}

type Token = Parameters<Tokenizer['onToken']>[0];

/** Keeps values exact: integers beyond 2^53, which `JSON.parse` would round, become bigints. */
class ExactTokenizer extends Tokenizer {
  /** The latest number as it was written. */
  numberText = '';

  constructor() {
    super();
    // The library's own decoder drops U+FEFF from strings, and no option changes that.
    const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
    Object.assign(Reflect.get(this, 'bufferedString') as object, { decoder });
  }

  protected override parseNumber(text: string): number {
    this.numberText = text;
    // The library passes the result through without using it as a number.
    return isLongInteger(text) ? (BigInt(text) as unknown as number) : Number(text);
  }
}

/**
 * The deepest nesting that the reader accepts. It is more than a row can hold, and little enough for recursive code.
 */
const depthMax = 128;

/** Lines with their ends, and the unfinished line after them. */
const pieces = /[^\r\n]+(?:\r\n|\n|\r)?|\r\n|\n|\r/g;
/**
 * The longest line, in characters, that is parsed with `JSON.parse`. That path does not check the depth, so the line
 * must be too short for its nesting to overflow the stack later.
 */
const fastLineMax = 4_096;
const syntaxFix =
  'JSON has no comments, code fences, single quotes, NaN or Infinity, and no comma before a closing brace.';

export const unwrapFix = "If the rows are inside an object, extract them first: jq -c '.rows[]' FILE";

/** Reads JSON lines, arrays and concatenated values from text that arrives in pieces. */
class JsonReader {
  readonly items: JsonItem[] = [];
  private readonly tokenizer = new ExactTokenizer();
  private readonly parser = new TokenParser({ separator: '' });
  private line: number;
  private isAtLineStart = true;
  private endedInCr = false;
  /** The line of the open top-level array, or null. */
  private arrayLine: number | null = null;
  /** Nesting within the current item, its first line, and the characters read since the previous item. */
  private depth = 0;
  private itemLine = 0;
  private length = 0;

  constructor(firstLine: number) {
    this.line = firstLine;
    this.tokenizer.onToken = (token) => this.onToken(token);
    this.parser.onValue = ({ value, stack }) => {
      if (stack.length > 0) return;
      this.items.push({ line: this.itemLine, value });
      this.length = 0;
    };
  }

  write(chunk: string): void {
    const text = this.endedInCr && chunk.startsWith('\n') ? chunk.slice(1) : chunk;
    this.endedInCr = chunk.endsWith('\r');
    for (const piece of text.match(pieces) ?? []) {
      const endsLine = piece.endsWith('\n') || piece.endsWith('\r');
      if (!(this.isAtLineStart && endsLine && this.takeWholeLine(piece))) this.tokenize(piece);
      this.isAtLineStart = endsLine;
      if (endsLine) this.line += 1;
    }
  }

  end(): void {
    this.tokenize('\n');
    const open = this.depth > 0 ? this.itemLine : this.arrayLine;
    if (open === null) return;
    const fix = 'Check whether the file is complete.';
    throw fail('NotJson', `The file ends inside the JSON value that starts on line ${open}.`, fix);
  }

  /** Uses the faster built-in parser for a line that holds one object with no number that it would change. */
  private takeWholeLine(piece: string): boolean {
    if (this.depth > 0 || !piece.startsWith('{') || piece.length > fastLineMax) return false;
    const text = piece.trimEnd();
    try {
      const value = JSON.parse(text.endsWith(',') ? text.slice(0, -1) : text) as Record<string, unknown>;
      if (unstorableInText(text).length > 0) return false;
      keepSpellings(value, text);
      this.items.push({ line: this.line, value });
      this.length = 0;
      return true;
    } catch {
      return false;
    }
  }

  private tokenize(piece: string): void {
    this.length += piece.length;
    if (this.length > recordBytesMax) {
      const line = this.depth > 0 ? this.itemLine : this.line;
      throw fail('RowTooLarge', `The JSON value on line ${line} is longer than ${recordBytesMax} bytes.`, unwrapFix);
    }
    try {
      this.tokenizer.write(piece);
    } catch (error) {
      if (error instanceof CliFailure) throw error;
      const within = this.depth > 0 && this.itemLine < this.line ? `, in the value from line ${this.itemLine}` : '';
      const found = /^Unexpected (?:\w+ \()?(".*?")/s.exec((error as Error).message)?.[1];
      // The tokenizer gives a byte offset within the piece; the parser gives none.
      const offset = Number(/chunk position "(\d+)"/.exec((error as Error).message)?.[1] ?? 0);
      const near = Buffer.from(piece)
        .subarray(Math.max(0, offset - 40), offset + 20)
        .toString()
        .trim();
      const cause = found === undefined ? 'syntax error' : `unexpected ${found}`;
      throw fail('NotJson', `Line ${this.line} is not JSON${within}: ${cause} near: ${near}`, syntaxFix);
    }
  }

  private onToken(token: Token): void {
    const type = token.token;
    if (this.depth === 0) {
      if (type === TokenType.COMMA) return;
      if (type === (this.arrayLine === null ? TokenType.LEFT_BRACKET : TokenType.RIGHT_BRACKET)) {
        this.arrayLine = this.arrayLine === null ? this.line : null;
        return;
      }
      this.itemLine = this.line;
    }
    const { numberText } = this.tokenizer;
    const isRespelled =
      type === TokenType.NUMBER && String(token.value) !== numberText && (this.depth === 1 || isUnstorable(numberText));
    this.parser.write(isRespelled ? { ...token, value: new Numeral(numberText) as unknown as number } : token);
    if (type === TokenType.RIGHT_BRACE || type === TokenType.RIGHT_BRACKET) this.depth -= 1;
    else if ((type === TokenType.LEFT_BRACE || type === TokenType.LEFT_BRACKET) && ++this.depth > depthMax) {
      throw fail('NotJson', `The JSON value on line ${this.itemLine} nests deeper than ${depthMax} levels.`);
    }
  }
}

/** Yields the items of JSON text in groups. Items before a syntax error are yielded before it is thrown. */
export async function* jsonItems(text: AsyncIterable<string>, firstLine = 1): AsyncGenerator<readonly JsonItem[]> {
  const reader = new JsonReader(firstLine);
  try {
    for await (const chunk of text) {
      reader.write(chunk);
      yield reader.items.splice(0);
    }
    reader.end();
  } catch (error) {
    yield reader.items.splice(0);
    throw error;
  }
  yield reader.items.splice(0);
}
