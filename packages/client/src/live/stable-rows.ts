import { isObject } from '@kimberlite/base/internal';

/** Returns a string that is equal for equal values, including bigints, dates and bytes. */
export const fingerprint = (value: unknown): string =>
  JSON.stringify(value, (_name, member: unknown) =>
    typeof member === 'bigint' ? `${member}n` : member instanceof Uint8Array ? member.join() : member,
  );

type Members = Record<string, unknown>;

/** The objects of one level of a result, by content. Related rows are matched anywhere in their level. */
class Level {
  private last = new Map<string, unknown>();
  private next = new Map<string, unknown>();
  private readonly related: readonly (readonly [name: string, level: Level])[];

  /** `asked` is the query, or a member of a `with`. It is valid, because it has had a result. */
  constructor(asked: unknown) {
    const relations = isObject(asked) && isObject(asked['with']) ? Object.entries(asked['with']) : [];
    this.related = relations.flatMap(([name, member]) => (member === undefined ? [] : [[name, new Level(member)]]));
  }

  /**
   * Replaces each unchanged row with its object from the previous result. Equal rows of one list stay distinct objects.
   */
  keepRows(fresh: readonly unknown[]): unknown[] {
    const occurrences = new Map<string, number>();
    return fresh.map((row) => {
      for (const [name, level] of this.related) (row as Members)[name] = level.keepRelated((row as Members)[name]);
      const content = fingerprint(row);
      const occurrence = occurrences.get(content) ?? 0;
      occurrences.set(content, occurrence + 1);
      return this.keep(occurrence + content, row);
    });
  }

  /** Forgets what the latest result does not hold. */
  endResult(): void {
    this.last = this.next;
    this.next = new Map();
    for (const [, level] of this.related) level.endResult();
  }

  private keepRelated(fresh: unknown): unknown {
    if (Array.isArray(fresh)) return this.keep(fingerprint(fresh), this.keepRows(fresh));
    return isObject(fresh) ? this.keepRows([fresh])[0] : fresh;
  }

  private keep(content: string, fresh: unknown): unknown {
    const kept = this.next.get(content) ?? this.last.get(content) ?? fresh;
    this.next.set(content, kept);
    return kept;
  }
}

/**
 * Keeps the identity of unchanged rows, related rows and their lists from one result to the next. Rows are matched by
 * content, because a result need not include a key.
 */
export class StableRows<R> {
  private rows: readonly R[] = [];
  private level: Level | undefined;
  private readonly query: unknown;

  constructor(query?: unknown) {
    this.query = query;
  }

  /** Returns `fresh` with the previous objects for unchanged rows, or the previous array if nothing changed. */
  next(fresh: readonly R[]): readonly R[] {
    this.level ??= new Level(this.query);
    const rows = this.level.keepRows(fresh) as R[];
    this.level.endResult();
    if (rows.length !== this.rows.length || rows.some((row, i) => row !== this.rows[i])) this.rows = rows;
    return this.rows;
  }
}
