/** An unquoted CSV value. Its column decides whether it is a number, a date, text or null. */
export class Bare {
  /** Without the spaces around it. */
  readonly text: string;
  /** What a text column stores. */
  readonly asText: string;

  constructor(text: string, asText = text) {
    this.text = text;
    this.asText = asText;
  }
}

/** A JSON number that JavaScript would spell differently, such as `1.10`. A text column stores it as written. */
export class Numeral {
  readonly text: string;
  readonly value: number;

  constructor(text: string) {
    this.text = text;
    this.value = Number(text);
  }

  toJSON(): number {
    return this.value;
  }
}

/**
 * A value as a file gives it. A string is known to be text, as in JSON. A bigint is a JSON integer that a number cannot
 * hold. Undefined means that a JSON row omits the column.
 */
export type Field = Bare | Numeral | string | number | bigint | boolean | object | null | undefined;

/** A CSV value that lost the spaces around it, or the apostrophe that protects it in a spreadsheet. */
export interface TextChange {
  readonly place: number;
  readonly removed: 'spaces' | 'apostrophe';
  readonly written: string;
}

/** One row of a file. */
export interface FileRecord {
  /** The line on which it starts, from 1. */
  readonly line: number;
  /** In the order of the file's headers. May be shorter than that list. */
  readonly fields: readonly Field[];
  readonly changes?: readonly TextChange[] | undefined;
}

/** The rows of a file, which can be read any number of times. */
export interface RecordSource {
  /** The file's column names. JSON rows add to the list while they are read. */
  readonly headers: readonly string[];
  /** The field separator, or null for JSON. */
  readonly delimiter: string | null;
  /** Yields rows in groups, because one promise per row would dominate the run time. */
  readonly read: () => AsyncIterable<readonly FileRecord[]>;
  /** What was guessed or left out. Complete once all rows have been read. */
  readonly notes: () => readonly string[];
}

/** Calls `onGroup` before each group of records. */
export function observed(source: RecordSource, onGroup: () => void): RecordSource {
  async function* read(): ReturnType<RecordSource['read']> {
    for await (const records of source.read()) {
      onGroup();
      yield records;
    }
  }
  return { ...source, read };
}

/** The text of a field that has one, without surrounding spaces. */
export const trimmedText = (field: Field): string | null =>
  field instanceof Bare ? field.text : typeof field === 'string' ? field.trim() : null;

/** Replaces a `Numeral` by its numeric value. Only a text column needs the original spelling, such as `1.10`. */
export const withoutSpelling = (field: Field): Field => (field instanceof Numeral ? field.value : field);

/** Whether a field that is not missing is a JSON object or array. */
export const isNested = (field: Field): boolean =>
  typeof field === 'object' && !(field instanceof Bare || field instanceof Numeral);

/** Characters of a value that a message shows. */
const quotedLengthMax = 60;

/** Quotes a value for a message. */
export function quoted(field: Field): string {
  const value = field instanceof Bare ? field.text : field;
  const text =
    field instanceof Numeral
      ? field.text
      : JSON.stringify(value ?? null, (_, part: unknown) => (typeof part === 'bigint' ? String(part) : part));
  return text.length > quotedLengthMax ? `${text.slice(0, quotedLengthMax)}…` : text;
}
