import { isNatural } from '@kimberlite/base';
import type { Row, Value } from '@kimberlite/language';
import type { TypedAnswer } from '@kimberlite/wire/client';
import { invalidOption } from '../driver/call-options.ts';
import { orThrow } from '../driver/driver.ts';
import { KimberliteError } from '../session/failure.ts';
import type { CallResult, Level } from '../session/session-types.ts';

// Converts between a read's public options and results and those of the session.

const linearizable: Level = { type: 'linearizable' };

/**
 * Converts the `consistency` option, and throws if it is invalid. If an invalid one were sent, the node would close the
 * connection, which would delay all calls.
 */
export function levelOf(consistency: unknown = 'linearizable'): Level {
  if (consistency === 'linearizable') return linearizable;
  if (consistency === 'local') return { type: consistency };
  if (typeof consistency === 'object' && consistency !== null && 'atLeast' in consistency) {
    if (isNatural(consistency.atLeast)) return { type: 'at-least', position: consistency.atLeast };
  }
  const rule = "must be 'linearizable', 'local', or { atLeast: position } with a non-negative integer position";
  throw new KimberliteError(invalidOption(`consistency: ${rule}`));
}

/** Throws if the query failed. */
export function answerOf(result: CallResult): Extract<CallResult, { type: 'answer' }> {
  const settled = orThrow(result);
  if (settled.type !== 'answer') throw new TypeError('internal error: expected a query result');
  return settled;
}

/** Converts every int column to a bigint, also in related rows. */
export function withBigints(row: Row, types: TypedAnswer['types'], related?: TypedAnswer['related']): Row {
  const changed: Record<string, Value> = { ...row };
  for (const name of Object.keys(row)) {
    const value = row[name];
    // `$version` is a position, and positions are always numbers.
    if (name !== '$version' && types[name] === 'int' && typeof value === 'number') changed[name] = BigInt(value);
  }
  for (const [name, level] of related ?? []) {
    const convert = (nested: unknown): Row => withBigints(nested as Row, level.types, level.related);
    const value = row[name];
    if (value !== null) changed[name] = (Array.isArray(value) ? value.map(convert) : convert(value)) as Value;
  }
  return changed;
}
