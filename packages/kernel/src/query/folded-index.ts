import { assert, decodeUtf8 } from '@kimberlite/base';
import { keyPart, keyPrefix } from '../values/key.ts';
import type { Column } from '../values/value.ts';
import type { Comparable } from './comparable.ts';
import { foldCase } from './decoded-test.ts';
import type { Predicate } from './where-operators.ts';

// An index that ignores case holds folded text. It narrows a search by what the condition implies about that text.

/** The places of such an index, and its table's columns. */
export interface Folded {
  readonly places: readonly number[];
  readonly columns: readonly Column[];
}

const anyRow: Predicate = { kind: 'and', parts: [] };

function foldedText(value: Comparable): string | null {
  if (value === null) return null;
  const text = decodeUtf8(Uint8Array.from(value as string, (byte) => byte.charCodeAt(0)));
  assert(text !== undefined, 'a text operand is UTF-8');
  return foldCase(text);
}

function listOf(place: number, { nullable }: Column, texts: readonly (string | null)[]): Predicate {
  const operands = texts.flatMap((text) => (text === null && !nullable ? [] : keyPart('text', nullable, text)));
  return { kind: 'in', place, operands: [...new Set(operands)].sort(), values: [] };
}

/** A condition on the index's keys that every matching row satisfies. It is only for deriving ranges. */
export function impliedByFolding(predicate: Predicate, folded: Folded): Predicate {
  if (!('place' in predicate)) {
    if (predicate.kind === 'not') return anyRow;
    return { kind: predicate.kind, parts: predicate.parts.map((part) => impliedByFolding(part, folded)) };
  }
  const { place } = predicate;
  const column = folded.columns[place] as Column;
  if (column.type !== 'text') return predicate;
  if (predicate.kind === 'in') return listOf(place, column, predicate.values.map(foldedText));
  if (predicate.kind === 'test' && predicate.operator === 'eq')
    return listOf(place, column, [foldedText(predicate.value)]);
  if (predicate.kind !== 'decoded' || !predicate.ignoreCase) return anyRow;
  const texts = predicate.operands as readonly (string | null)[];
  if (predicate.operator === 'eq') return listOf(place, column, texts);
  if (predicate.operator !== 'prefix') return anyRow;
  return {
    kind: 'test',
    place,
    operator: 'prefix',
    operand: keyPrefix(column.nullable, texts[0] as string),
    value: null,
  };
}
