import { ok, type Result } from '@kimberlite/base';
import type { KernelError, Where } from '@kimberlite/language';
import { PackedWriter } from '@kimberlite/language/packed';
import { Matcher } from '../../conditions/matcher.ts';
import { type ProbedTest, conjunctsOf, placesIn, type Predicate, type Probe } from '../../conditions/predicate.ts';
import type { QueryTable } from '../../state/state.ts';
import { withComputedColumns } from '../plan/joined-table.ts';
import type { Joins } from './joins.ts';
import type { RelatedTables } from './related-tables.ts';
import { compileRelated } from './related-where.ts';

function computedTest(joins: Joins, predicate: Predicate): ProbedTest<'computed'> {
  const { effort, table } = joins;
  const gatherer = joins.gathererOf([...new Set(placesIn(predicate))]);
  const probe = (): Probe => {
    const matcher = new Matcher(predicate, table);
    const out = new PackedWriter(256);
    return {
      holds(cells) {
        if (effort.isWaiting) return false;
        // Keep the current row's cells, because a test of related rows loads other rows.
        cells.keep();
        gatherer.fill(cells, out, matcher.cells);
        const holds = !effort.isWaiting && matcher.matchesLoaded();
        effort.work += matcher.extraWork;
        cells.bytesRead += matcher.cells.bytesRead;
        matcher.cells.bytesRead = 0;
        return holds;
      },
    };
  };
  return { kind: 'computed', place: -1, places: gatherer.places, probe };
}

/**
 * Compiles a query's `where`. The conditions that need computed columns become one last test, so that the planner can
 * narrow by the others, and only rows that pass those are computed.
 */
export function compileQueryWhere(
  related: RelatedTables,
  own: QueryTable,
  joins: Joins | undefined,
  where: Where,
): Result<Predicate, KernelError> {
  if (joins?.table.program === undefined) return compileRelated(related, own, where);
  const whole = compileRelated(related, own, where, withComputedColumns(joins.table.program));
  if (!whole.ok) return whole;
  const all = conjunctsOf(whole.value);
  const parts = all.filter((part) => placesIn(part).some((place) => joins.isAdded(place)));
  if (parts.length === 0) return whole;
  const stored = all.filter((part) => !parts.includes(part));
  return ok({ kind: 'and', parts: [...stored, computedTest(joins, { kind: 'and', parts })] });
}
