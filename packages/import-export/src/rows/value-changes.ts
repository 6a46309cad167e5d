import { counted } from '@kimberlite/tooling';
import type { FileRecord, TextChange } from '../files/field.ts';
import type { ColumnPlan } from './convert-row.ts';
import { Tally } from './value-failure.ts';

/**
 * Counts the values of one column that the import changes, for notes to the user: those that lose spaces or a leading
 * apostrophe, and empty values in a required column.
 */
export class ValueChanges {
  private readonly removed = { spaces: new Tally(), apostrophe: new Tally() };
  private empty = 0;
  private firstEmptyLine = 0;

  observeText({ removed, written }: TextChange, { line }: FileRecord): void {
    this.removed[removed].add(written, line);
  }

  observeEmpty({ line }: FileRecord): void {
    this.empty += 1;
    this.firstEmptyLine ||= line;
  }

  notes({ reading, nullable, hasDefault, isKey }: ColumnPlan): readonly string[] {
    const { spaces, apostrophe } = this.removed;
    const notes: string[] = [];
    if (reading.type === 'text' && spaces.first !== null)
      notes.push(`has ${spaces.describe('value', 'trimmed of spaces')}; --keep-spaces keeps them`);
    if (reading.type === 'text' && apostrophe.first !== null)
      notes.push(
        `drops the leading apostrophe of ${apostrophe.describe('value', 'that export would protect')}; --keep-apostrophes keeps it`,
      );
    if (this.empty > 0 && !nullable && !isKey) {
      const values = counted(this.empty, 'missing value');
      notes.push(
        `cannot be null, so it stores ${hasDefault ? 'its default' : 'empty text'} for ${values}, as on line ${this.firstEmptyLine}`,
      );
    }
    return notes;
  }
}
