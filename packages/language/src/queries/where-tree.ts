import { nestingMax } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import { mapList, mapRecord } from '../values/map-members.ts';
import type { RelationCondition, Where } from './query-types.ts';

// Reads and rewrites a `where` as it was written. Anything malformed passes through unchanged, so that validation words
// the error.

type Members = Readonly<Record<string, unknown>>;

export const isKeyword = (name: string): name is 'and' | 'or' | 'not' =>
  name === 'and' || name === 'or' || name === 'not';

export const quantifiers = ['some', 'none'] as const;

/** Whether a member of a `where` is about a relation's rows. Validation accepts no other members beside these. */
export const isRelationCondition = (given: unknown): given is RelationCondition =>
  isRecord(given) && (Object.hasOwn(given, 'some') || Object.hasOwn(given, 'none'));

export interface WhereVisitor {
  /**
   * Receives each condition on a column or path, in order. Unless it returns undefined, the result replaces the
   * condition.
   */
  readonly condition?: (given: unknown, name: string) => unknown;
  /** Replaces each object of conditions, after those that are nested in it. */
  readonly level?: (level: Members) => unknown;
  /** The visitor for the inside of `not`. @default this one */
  readonly negated?: () => WhereVisitor;
  /** The visitor for the inside of `some` and `none`, if any. Without this member, `condition` receives them whole. */
  readonly related?: (path: string) => WhereVisitor | undefined;
}

/** The most names that one traversal visits, which is more than any valid query has. */
const namesMax = 16_384;

/** Ends the visit of a query that is too large to be valid, or that contains itself. */
export class VisitLimit {
  isExceeded = false;
  private namesLeft = namesMax;

  admits(depth: number): boolean {
    this.isExceeded ||= --this.namesLeft < 0 || depth > 2 * nestingMax;
    return !this.isExceeded;
  }
}

/** Returns the `where` with the visitor's replacements. The given objects are never modified. */
export function visitWhere<W>(where: W, visitor: WhereVisitor, limit = new VisitLimit(), depth = 0): W {
  if (!isRecord(where)) return where;
  const level = mapRecord(where, (member, name) => {
    if (!limit.admits(depth)) return member;
    if (name === 'not') return visitWhere(member, visitor.negated?.() ?? visitor, limit, depth + 1);
    if (isKeyword(name)) return mapList(member, (item) => visitWhere(item, visitor, limit, depth + 1));
    if (visitor.related === undefined || !isRelationCondition(member)) {
      const replacement = visitor.condition?.(member, name);
      return replacement === undefined ? member : replacement;
    }
    const related = visitor.related(name);
    const tests = { ...member };
    for (const each of quantifiers)
      if (related && tests[each]) tests[each] = visitWhere(tests[each], related, limit, depth + 1);
    return tests;
  });
  return (visitor.level === undefined ? level : visitor.level(level as Members)) as W;
}

type Named = readonly [name: string, given: unknown];

/** The conditions on columns, paths and relations, in order. */
export function conditionsIn(where: Where): readonly Named[] {
  const found: Named[] = [];
  visitWhere(where, { condition: (given, name) => void found.push([name, given]) });
  return found;
}

/** Those conditions of a valid `where` that every matching row satisfies. */
export const requiredConditions = (where: Where): readonly Named[] =>
  Object.entries(where).flatMap(([name, member]) =>
    name === 'and' ? (member as readonly Where[]).flatMap(requiredConditions) : isKeyword(name) ? [] : [[name, member]],
  );

/** Replaces the names of columns and paths. Conditions that then share a name are joined by `and`. */
export function renameConditions(where: Where, rename: (name: string) => string): Where {
  const level = (members: Members): unknown => {
    const renamed: Record<string, unknown> = {};
    const repeated: Members[] = [];
    for (const [given, member] of Object.entries(members)) {
      const name = isKeyword(given) ? given : rename(given);
      if (Object.hasOwn(renamed, name)) repeated.push({ [name]: member });
      else renamed[name] = member;
    }
    return repeated.length === 0 ? renamed : { and: [renamed, ...repeated] };
  };
  return visitWhere(where, { level });
}
