/** Returns a string that is equal for equal values, including bigints, dates and bytes. */
export const fingerprint = (value: unknown): string =>
  JSON.stringify(value, (_name, member: unknown) =>
    typeof member === 'bigint' ? `${member}n` : member instanceof Uint8Array ? member.join() : member,
  );

/**
 * Keeps the identity of unchanged rows from one result to the next. Rows are matched by content, because a result need
 * not include a key.
 */
export class StableRows<R> {
  private rows: readonly R[] = [];
  private byContent = new Map<string, R>();

  /** Returns `fresh` with the previous objects for unchanged rows, or the previous array if nothing changed. */
  next(fresh: readonly R[]): readonly R[] {
    const byContent = new Map<string, R>();
    const occurrences = new Map<string, number>();
    const rows = fresh.map((row) => {
      const content = fingerprint(row);
      const occurrence = occurrences.get(content) ?? 0;
      occurrences.set(content, occurrence + 1);
      const key = occurrence + content;
      const kept = this.byContent.get(key) ?? row;
      byContent.set(key, kept);
      return kept;
    });
    this.byContent = byContent;
    if (rows.length !== this.rows.length || rows.some((row, i) => row !== this.rows[i])) this.rows = rows;
    return this.rows;
  }
}
