import { err, ok, type Result } from '@kimberlite/base';
import type { KernelError, RelationCondition, Where } from '@kimberlite/language';
import { isRelationCondition, quantifiers } from '@kimberlite/language';
import { compileCondition, compileWhere } from '../../conditions/compile-where.ts';
import { Matcher } from '../../conditions/matcher.ts';
import { not, type Predicate } from '../../conditions/predicate.ts';
import type { Relation } from '../../schema/relations.ts';
import type { QueryTable } from '../../state/state.ts';
import { hasRelations } from '../plan/query-tables.ts';
import { endRelation, followPath, pathProblem, type ReferencePath } from '../plan/reference-path.ts';
import type { RelatedTables } from './related-tables.ts';
import { RelatedTest } from './related-test.ts';

// Compiles paths, `some` and `none` into tests of related rows.

type Compiled = Result<Predicate, KernelError>;

/**
 * Turns a predicate on the table that `steps` lead to into a predicate on `from`, by wrapping it in one `RelatedTest`
 * per step.
 */
function through(
  tables: RelatedTables,
  from: QueryTable,
  steps: readonly Relation[],
  predicate: Predicate,
  ifMissing: boolean,
): Predicate {
  return steps.reduceRight(
    (inner, step, i) => new RelatedTest(tables, steps[i - 1]?.table ?? from, step, inner, ifMissing),
    predicate,
  );
}

/**
 * Whether a valid condition accepts null. A path is null where a reference is missing, even if its last column is never
 * null.
 */
function acceptsNull({ table, rest }: ReferencePath, given: unknown): boolean {
  const columns = table.columns.map(({ name, type }) => ({ name, type, nullable: true }));
  const nulls = { ...table, columns, defaults: columns.map(() => null) };
  const predicate = compileCondition(nulls, rest, given);
  return predicate.ok && new Matcher(predicate.value, nulls).matches({ version: 0, cells: [] });
}

function compilePath(tables: RelatedTables, table: QueryTable, name: string, given: unknown): Compiled | undefined {
  const path = followPath(tables.state, table, name, 'column');
  const problem = pathProblem(tables.state, path, 'column');
  if (problem !== undefined) return err(problem);
  if (path.steps.length === 0) return undefined;
  const predicate = compileCondition(path.table, path.rest, given, tables.state.version, tables.state.folding);
  return predicate.ok ? ok(through(tables, table, path.steps, predicate.value, acceptsNull(path, given))) : predicate;
}

function compileRelation(tables: RelatedTables, table: QueryTable, name: string, given: RelationCondition): Compiled {
  const path = followPath(tables.state, table, name, 'relation');
  const relation = endRelation(tables.state, path);
  if (!relation.ok) return relation;
  const parts: Predicate[] = [];
  for (const quantifier of quantifiers) {
    const where = given[quantifier];
    if (where === undefined) continue;
    const predicate = compileRelated(tables, relation.value.table, where);
    if (!predicate.ok) return predicate;
    const some = through(tables, table, [...path.steps, relation.value], predicate.value, false);
    parts.push(quantifier === 'some' ? some : not(some));
  }
  return ok({ kind: 'and', parts });
}

const isOfParent = (part: Predicate): part is RelatedTest => part instanceof RelatedTest && !part.relation.isMany;

/** Combines the tests of each parent into one. It then takes one lookup, and can use an index on several columns. */
function merged(predicate: Predicate): Predicate {
  if ('place' in predicate) return predicate;
  const { kind } = predicate;
  const given = predicate.parts
    .map(merged)
    .flatMap((part) => (kind !== 'not' && part.kind === kind ? part.parts : part));
  const own: Predicate[] = [];
  const related: Predicate[] = [];
  for (const part of given) {
    if (!isOfParent(part)) {
      (part.kind === 'related' ? related : own).push(part);
      continue;
    }
    const same = given.filter(isOfParent).filter(({ relation }) => relation.reference === part.relation.reference);
    if (same[0] !== part) continue;
    const inner = merged({ kind, parts: same.map((test) => test.predicate) });
    const ifMissing = kind === 'or' ? same.some((test) => test.ifMissing) : same.every((test) => test.ifMissing);
    related.push(new RelatedTest(part.tables, part.from, part.relation, inner, ifMissing !== (kind === 'not')));
  }
  // Test the row's own columns first. They are cheaper, and often decide the result without a lookup.
  const parts = [...own, ...related];
  return parts.length === 1 && (kind !== 'not' || isOfParent(given[0] as Predicate))
    ? (parts[0] as Predicate)
    : { kind, parts };
}

/** Compiles a validated `where` that may follow relations. `named` is the table with any computed columns. */
export function compileRelated(tables: RelatedTables, table: QueryTable, where: Where, named = table): Compiled {
  let isRelated = false;
  const predicate = compileWhere(named, where, tables.state.version, tables.state.folding, (name, given) => {
    const isRelation = isRelationCondition(given);
    if (!isRelation && (named.places.has(name) || !hasRelations(table))) return undefined;
    isRelated = true;
    return isRelation ? compileRelation(tables, table, name, given) : compilePath(tables, table, name, given);
  });
  return predicate.ok && isRelated ? ok(merged(predicate.value)) : predicate;
}
