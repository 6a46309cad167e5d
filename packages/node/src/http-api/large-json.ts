import { err, nestingMax, ok, type Result } from '@kimberlite/base';
import { parseJson, parseJsonOrLines } from '@kimberlite/wire';
import type { Steps } from '../network/client/input-scheduler.ts';

// Parses JSON of any size in short steps. It finds only the brackets and commas itself, and gives each run of members
// to `parseJson`, so it accepts the same texts and returns the same values.

/** Characters that are parsed at once, roughly. The costliest content takes a few milliseconds. */
const pieceLengthDefault = 8_192;
/** The maximum nesting depth of lists and objects, which equals that of `parseJson`. */
const depthMax = 2 * nestingMax + 1;

const [quote, backslash, comma, colon, letterU] = [0x22, 0x5c, 0x2c, 0x3a, 0x75];
const [openList, closeList, openObject, closeObject] = [0x5b, 0x5d, 0x7b, 0x7d];

type Container = unknown[] | Record<string, unknown>;

/** Measurements of the JSON text of a list or object. */
interface Size {
  readonly length: number;
  readonly commas: number;
  /** Characters of its members' names. */
  readonly names: number;
}

/** The size of each large list or object. */
const sizes = new WeakMap<object, Size>();

const sizeOf = (value: unknown): Size | undefined =>
  typeof value === 'object' && value !== null ? sizes.get(value) : undefined;

/**
 * The length of a value's JSON text, if it is a list or object so large that it was parsed in several steps. Otherwise
 * 0.
 */
export const largeLengthOf = (value: unknown): number => sizeOf(value)?.length ?? 0;

/** A lower bound on the number of values within a parsed value. */
export const valuesAtLeast = (value: unknown): number => sizeOf(value)?.commas ?? 0;

/** A lower bound on the bytes that a parsed value counts for in a request, in any encoding. */
export const bytesAtLeast = (value: unknown): number => valuesAtLeast(value) + (sizeOf(value)?.names ?? 0);

/** A list or object whose end has not been reached. */
interface Open {
  readonly start: number;
  readonly isList: boolean;
  readonly commasBefore: number;
  readonly namesBefore: number;
  /** The members that are parsed so far; null if there are none. */
  built: Container | null;
  /** Where the members that are not parsed yet start. */
  runStart: number;
  memberStart: number;
  /**
   * Whether the text from `runStart` directly follows a large member that was parsed separately. Only white space may
   * then come before the next comma.
   */
  followsLarge: boolean;
}

const isBlank = (text: string): boolean => !/[^ \t\r\n]/.test(text);

class PieceParser {
  private readonly text: string;
  private readonly pieceLength: number;
  private readonly open: Open[] = [];
  private at = 0;
  private commas = 0;
  private names = 0;
  /** Characters of the latest string. */
  private stringLength = 0;
  private problem: string | null = null;
  private result: Result<unknown, string> | null = null;

  constructor(text: string, pieceLength: number) {
    this.text = text;
    this.pieceLength = pieceLength;
  }

  /** Advances by about one piece. Returns null until the end. */
  step(): Result<unknown, string> | null {
    const { text, open } = this;
    const until = Math.min(text.length, this.at + this.pieceLength);
    for (; this.at < until && this.problem === null && this.result === null; this.at++) {
      const code = text.charCodeAt(this.at);
      if (code === openList || code === openObject) this.begin(code === openList);
      else if (code === quote) this.skipString();
      else if (code === colon) this.names += this.stringLength;
      else if (code === comma) this.endMember(open[open.length - 1] as Open);
      else if (code === closeList || code === closeObject) this.end(code === closeList);
    }
    if (this.problem !== null) return err(this.problem);
    return this.result ?? (this.at < text.length ? null : err('This is not JSON: it ends early'));
  }

  /** Moves to the quote that ends a string, or to the end of the text. */
  private skipString(): void {
    const { text } = this;
    let [at, length] = [this.at + 1, 0];
    for (let code = 0; at < text.length && (code = text.charCodeAt(at)) !== quote; length++)
      at += code !== backslash ? 1 : text.charCodeAt(at + 1) === letterU ? 6 : 2;
    this.at = at;
    this.stringLength = length;
  }

  private unexpected(): void {
    this.problem ??= `This is not JSON: unexpected text at or before position ${this.at}`;
  }

  private begin(isList: boolean): void {
    const [start, first, commasBefore, namesBefore] = [this.at, this.at + 1, this.commas, this.names];
    this.open.push({
      start,
      isList,
      commasBefore,
      namesBefore,
      built: null,
      runStart: first,
      memberStart: first,
      followsLarge: false,
    });
    if (this.open.length > depthMax) this.problem = `This JSON cannot be used: it nests deeper than ${depthMax - 1}.`;
  }

  private endMember(open: Open): void {
    if (open.followsLarge || this.at - open.runStart >= this.pieceLength) this.parseRun(open, this.at);
    open.memberStart = this.at + 1;
    this.commas += 1;
  }

  /** Parses the members up to `end`, where a comma or the closing bracket is. */
  private parseRun(open: Open, end: number): void {
    const run = this.text.slice(open.runStart, end);
    const isEmptyContainer = open.built === null && this.text.charCodeAt(end) !== comma;
    if (open.followsLarge !== isBlank(run) && !isEmptyContainer) return this.unexpected();
    const members = this.parsePiece(open.isList ? `[${run}]` : `{${run}}`, open.runStart);
    if (members === null) return;
    if (open.built === null) open.built = members;
    else if (Array.isArray(open.built)) for (const member of members as unknown[]) open.built.push(member);
    else Object.assign(open.built, members);
    open.runStart = end + 1;
    open.followsLarge = false;
  }

  private parsePiece(piece: string, start: number): Container | null {
    const parsed = parseJson(piece);
    if (parsed.ok) return parsed.value as Container;
    this.problem ??= `After position ${start - 1}: ${parsed.error}`;
    return null;
  }

  private end(isList: boolean): void {
    const open = this.open.pop() as Open;
    const parent = this.open.at(-1);
    const length = this.at + 1 - open.start;
    if (open.isList !== isList) return this.unexpected();
    // Do not parse a small list or object separately. It is parsed later, together with its neighbours in the parent.
    if (parent !== undefined && open.built === null && length < this.pieceLength) return;
    this.parseRun(open, this.at);
    if (open.built === null) return;
    sizes.set(open.built, { length, commas: this.commas - open.commasBefore, names: this.names - open.namesBefore });
    if (parent !== undefined) this.addLarge(parent, open.start, open.built);
    else if (isBlank(this.text.slice(this.at + 1))) this.result = ok(open.built);
    else this.problem ??= `This is not JSON: more text follows position ${this.at}`;
  }

  private addLarge(parent: Open, start: number, value: Container): void {
    if (parent.followsLarge) return this.unexpected();
    if (parent.memberStart > parent.runStart) this.parseRun(parent, parent.memberStart - 1);
    const before = this.text.slice(parent.memberStart, start);
    if (parent.isList) {
      if (!isBlank(before)) return this.unexpected();
      ((parent.built ??= []) as unknown[]).push(value);
    } else {
      const [name] = Object.keys(this.parsePiece(`{${before}[]}`, parent.memberStart) ?? {});
      if (name !== undefined) ((parent.built ??= {}) as Record<string, unknown>)[name] = value;
    }
    parent.runStart = this.at + 1;
    parent.followsLarge = true;
  }
}

/** `parseJson` in steps. */
export function* parseJsonInSteps(text: string, pieceLength = pieceLengthDefault): Steps<Result<unknown, string>> {
  // Parse the text in one step if it is short, or if it does not start a list or object. It is then a scalar, or fails
  // at once.
  if (text.length <= pieceLength || !/^[ \t\r\n]*[[{]/.test(text)) return parseJson(text);
  const parser = new PieceParser(text, pieceLength);
  for (;;) {
    const result = parser.step();
    if (result !== null) return result;
    yield 0;
  }
}

/** `parseJsonOrLines` in steps. */
export function* parseJsonOrLinesInSteps(
  text: string,
  linesMax: number,
  pieceLength = pieceLengthDefault,
): Steps<Result<unknown, string>> {
  if (text.length <= pieceLength) return parseJsonOrLines(text, linesMax);
  const whole = yield* parseJsonInSteps(text, pieceLength);
  if (whole.ok) return whole;
  const values: unknown[] = [];
  for (const { 0: line, index } of text.matchAll(/\S[^\n]*/g)) {
    const value = line.length === text.length ? whole : yield* parseJsonInSteps(line, pieceLength);
    if (!value.ok) {
      const isOnlyValue = values.length === 0 && value.error.includes('This is not JSON');
      return isOnlyValue || value === whole ? whole : err(`Line ${lineAt(text, index)}: ${value.error}`);
    }
    if (values.push(value.value) >= linesMax) break;
    yield 0;
  }
  return values.length === 0 ? whole : ok(values);
}

function lineAt(text: string, index: number): number {
  let line = 1;
  for (let at = 0; at < index; at++) if (text.charCodeAt(at) === 0x0a) line++;
  return line;
}

/** Bytes that `exceedsCompactly` reads in one step. */
const scanBytes = 131_072;

const isNumberByte = (byte: number): boolean =>
  (byte >= 0x30 && byte <= 0x39) || byte === 0x2e || byte === 0x2b || byte === 0x2d || (byte | 0x20) === 0x65;

/**
 * Whether JSON has more than `bytesMax` bytes however it is written: without white space, and with one byte for each
 * number and escape. It builds no values, and stops at the limit.
 */
export function* exceedsCompactly(json: Uint8Array, bytesMax: number): Steps<boolean> {
  if (json.length <= bytesMax) return false;
  let [bytes, isInText, isInNumber] = [0, false, false];
  for (let at = 0; at < json.length;) {
    for (const until = Math.min(json.length, at + scanBytes); at < until; at++) {
      const byte = json[at] as number;
      const wasInNumber = isInNumber;
      isInNumber = !isInText && isNumberByte(byte);
      if (isInText || (byte > 0x20 && !(wasInNumber && isInNumber))) bytes++;
      if (byte === quote) isInText = !isInText;
      else if (byte === backslash) at += json[at + 1] === letterU ? 5 : 1;
    }
    if (bytes > bytesMax) return true;
    yield 0;
  }
  return false;
}
