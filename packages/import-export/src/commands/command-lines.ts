import { isObject } from '@kimberlite/base/internal';
import { fail } from '@kimberlite/tooling';
import { parseJson } from '@kimberlite/wire';
import { Numeral } from '../files/field.ts';
import { isInexact } from '../files/json-numbers.ts';
import { type JsonItem, jsonItems } from '../files/json-values.ts';
import { notText, textOf } from '../files/text.ts';

/** A line of a file of commands. */
export interface CommandLine {
  readonly number: number;
  readonly bytes: Uint8Array;
}

/** Whether a line is the first of an indented JSON document, or of an array with one element on each line. */
const opensDocument = (text: string): boolean => /^\[|^\{(.*[,{[])?$/.test(text) && !parseJson(text).ok;

/** Integers beyond 2^53 become decimal strings, which is their form in commands. Other numbers keep their digits. */
function jsonOf(value: unknown): string {
  if (value instanceof Numeral) return isInexact(value.text) ? value.text : JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(jsonOf).join()}]`;
  if (!isObject(value)) return JSON.stringify(typeof value === 'bigint' ? String(value) : value);
  return `{${Object.entries(value)
    .map(([key, member]) => `${JSON.stringify(key)}:${jsonOf(member)}`)
    .join()}}`;
}

/** Puts each command of a document on the line where it starts. Several on one line become an array. */
async function* documentLines(
  first: string,
  firstLine: number,
  rest: AsyncIterable<Uint8Array>,
): AsyncGenerator<CommandLine> {
  let number = firstLine;
  async function* text(): AsyncGenerator<string> {
    yield `${first}\n`;
    for await (const bytes of rest) {
      number += 1;
      const line = textOf(bytes);
      if (line === null) throw fail('NotText', `Line ${number} ${notText}`);
      yield `${line}\n`;
    }
  }
  let held: JsonItem[] = [];
  const release = (): CommandLine => {
    const values = held.map(({ value }) => value);
    const line = {
      number: held[0]?.line ?? firstLine,
      bytes: Buffer.from(jsonOf(values.length === 1 ? values[0] : values)),
    };
    held = [];
    return line;
  };
  for await (const items of jsonItems(text(), firstLine)) {
    for (const item of items) {
      if (held.length > 0 && held[0]?.line !== item.line) yield release();
      held.push(item);
    }
  }
  const last = release();
  yield last;
  if (number > last.number) yield { number, bytes: new Uint8Array() };
}

/** Numbers the lines of a file of commands. It may be JSON lines, or JSON that is spread over many lines. */
export async function* commandLines(lines: AsyncGenerator<Uint8Array>): AsyncGenerator<CommandLine> {
  let number = 0;
  let hasContent = false;
  for await (const bytes of lines) {
    number += 1;
    const text: string = hasContent ? '' : (textOf(bytes)?.trim() ?? '?');
    if (opensDocument(text)) return yield* documentLines(text, number, lines);
    hasContent ||= text !== '';
    yield { number, bytes };
  }
}
