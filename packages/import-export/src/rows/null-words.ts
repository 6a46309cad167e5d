import { counted } from '@kimberlite/tooling';
import { type Field, quoted, trimmedText } from '../files/field.ts';
import { cite, type Doubt, type Sample } from './value-failure.ts';

/** Databases write these for null. Other null words, such as `NA` and `-`, are often meant as text. */
const databaseNull = /^(null|\\n)$/;

/** The words of a column that may stand for a missing value, such as `NULL` and `n/a`. */
export class NullWords {
  count = 0;
  /** The first use of each word, by its lower-case form. */
  readonly firstUses = new Map<string, Sample>();

  observe(word: string, field: Field, line: number): void {
    this.count += 1;
    const key = word.toLowerCase();
    if (!this.firstUses.has(key)) this.firstUses.set(key, { line, field });
  }

  /**
   * Objects to reading the words as null in a new column if there are different ones, such as `n/a` and `-`, whose
   * distinction would be lost. Otherwise returns null.
   */
  doubt(): Doubt | null {
    const [a, b] = [...this.firstUses].filter(([word]) => word !== '').map(([, sample]) => sample);
    if (a === undefined || b === undefined) return null;
    return { reason: `${cite(a)} and ${cite(b)} would both be null`, flag: '--null' };
  }

  /** The note which tells the user that words such as `n/a` are imported as null in this column. */
  nullNotes(): readonly string[] {
    const [first] = this.firstUses.values();
    if (first === undefined) return [];
    return [
      `has ${counted(this.count, 'value')} that ${this.count === 1 ? 'is' : 'are'} read as null, such as ${cite(first)}`,
    ];
  }

  /**
   * The note which warns that a word such as `NULL` is kept as text in a CSV text column. `elsewhere` holds the words
   * that are read as null in other columns.
   */
  textNotes(elsewhere: ReadonlySet<string>): readonly string[] {
    const [, sample] =
      [...this.firstUses].find(([word]) => word !== '' && (databaseNull.test(word) || elsewhere.has(word))) ?? [];
    if (sample === undefined) return [];
    const word = trimmedText(sample.field) ?? quoted(sample.field);
    return [`keeps ${cite(sample)} as text; pass --null '${word}' if it stands for a missing value`];
  }
}
