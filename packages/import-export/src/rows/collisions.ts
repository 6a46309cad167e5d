import type { Field } from '../files/field.ts';
import type { Sample } from './value-failure.ts';

/**
 * The most distinct values that are remembered per column. This bounds the memory needed to check a file with many
 * columns.
 */
const rememberedMax = 4_096;

/** Characters of the longest value that is remembered. */
const valueLengthMax = 64;

/**
 * Finds two fields that the file writes differently, but that would be stored as the same value, such as `1.1` and
 * `1.10` in a float column.
 */
export class Collisions {
  private readonly seen = new Map<string, Sample & { readonly form: string | number }>();
  private readonly formOfGroup = new Map<string | number, Sample & { readonly form: string | number }>();
  private isComplete = true;
  private found: readonly [Sample, Sample] | null = null;
  /** For each group, its first two fields with different forms. Without any, there is no collision. */
  private readonly mixed = new Map<string | number, readonly [Sample, Sample]>();

  /**
   * Records a field. `value` is what would be stored, and `form` is how it was written, such as its number of decimal
   * places. `group` is a coarse class of values, used when there are too many to remember. Equal values must have the
   * same group, and a column must have few groups.
   */
  observe(value: string, group: string | number, form: string | number, field: Field, line: number): void {
    if (this.found !== null) return;
    const usual = this.formOfGroup.get(group);
    if (usual === undefined) this.formOfGroup.set(group, { line, field, form });
    else if (usual.form !== form && !this.mixed.has(group)) this.mixed.set(group, [usual, { line, field }]);
    if (!this.isComplete) return;
    const earlier = this.seen.get(value);
    if (earlier !== undefined) this.found = earlier.form === form ? null : [earlier, { line, field }];
    else if (this.seen.size === rememberedMax || value.length > valueLengthMax) this.isComplete = false;
    else this.seen.set(value, { line, field, form });
  }

  /**
   * Two fields that collide. If there were too many values to compare, two fields whose forms make a collision
   * possible.
   */
  pair(): readonly [Sample, Sample] | null {
    return this.found ?? (this.isComplete ? null : ([...this.mixed.values()][0] ?? null));
  }

  hasMixedGroup(group: string | number): boolean {
    return this.mixed.has(group);
  }
}
