import { CliFailure } from '@kimberlite/tooling';
import { Bare, type FileRecord } from '../files/field.ts';
import { cite, type Sample } from './value-failure.ts';

/** Text in which every backslash starts an escape that PostgreSQL or MySQL writes. */
const isEscaped = (text: string): boolean => !text.replaceAll(/\\[\\bfnrtv0Z",;|]/g, '').includes('\\');

const fix = 'If the file is a database dump, pass --escapes postgres or --escapes mysql';

/** Looks for signs that a CSV file which was read without --escapes is a database dump. */
export class DumpSigns {
  private escape: Sample | null = null;
  private hasNull = false;
  /**
   * Whether the file has a backslash that starts no valid escape, as in `C:\dir`. That proves that it is not a dump.
   */
  private isRuledOut = false;

  observe({ line, fields }: FileRecord): void {
    if (this.isRuledOut) return;
    for (const field of fields) {
      const text = field instanceof Bare ? field.text : field;
      if (typeof text !== 'string' || !text.includes('\\')) continue;
      if (text === '\\N') this.hasNull = true;
      else if (!isEscaped(text)) this.isRuledOut = true;
      // JSON text has escapes of its own, so it counts as a sign of a dump only if it has a doubled backslash.
      else if (!/^[[{]/.test(text) || text.includes('\\\\')) this.escape ??= { line, field: text };
    }
  }

  /**
   * Returns a note if the file may be a database dump. If it also has `\N` values and the table is new, throws instead,
   * so that no table is created with undecoded escapes.
   */
  notes(delimiter: string, isNewTable: boolean): readonly string[] {
    const sample = this.escape;
    if (sample === null || this.isRuledOut || !(this.hasNull || delimiter === '\t')) return [];
    if (!this.hasNull || !isNewTable) return [`The backslashes of ${cite(sample)} are kept as text. ${fix}.`];
    const message = `The file has \\N for null, and the backslashes of ${cite(sample)} may be escapes.`;
    const orKeep = `${fix}. To keep the backslashes, pass --escapes none.`;
    throw new CliFailure({ code: 'AmbiguousValue', message, line: sample.line }, orKeep);
  }
}
