import { assert, decodeUtf8 } from '@kimberlite/base';
import type { Column } from '@kimberlite/language';
import { afterPrefix, keyPart, keyPrefix } from '@kimberlite/language/packed';
import { foldCase, type Folding } from '@kimberlite/language/values';
import type { Comparable } from '../../conditions/comparable.ts';
import { anyRow, mapTerms, type Predicate, testOf } from '../../conditions/predicate.ts';
import { SpellingSearch } from '../../legacy/spellings.ts';
import type { IndexState } from '../../state/state.ts';
import { Bounds, type KeyRange, type Narrowing, withPrefixes } from './key-ranges.ts';

// An index that ignores case holds folded text. It narrows a search by what the condition implies about that text.

/** The places of such an index, and its table's columns. */
export interface Folded {
  readonly places: readonly number[];
  readonly columns: readonly Column[];
  /** That of the index or of the query, whichever is fuller. */
  readonly folding: Folding;
  /** The index's entries, if they are folded less than that. */
  readonly partialEntries: IndexState['entries'] | undefined;
}

function foldedText(value: Comparable, { folding }: Folded): string | null {
  if (value === null) return null;
  const text = decodeUtf8(Uint8Array.from(value as string, (byte) => byte.charCodeAt(0)));
  assert(text !== undefined, 'a text operand is UTF-8');
  return foldCase(text, folding);
}

function listOf(place: number, { nullable }: Column, texts: readonly (string | null)[]): Predicate {
  const operands = texts.flatMap((text) => (text === null && !nullable ? [] : keyPart('text', nullable, text)));
  return { kind: 'in', place, operands: [...new Set(operands)].sort(), values: [] };
}

/** A condition on the index's keys that every matching row satisfies. It is only for deriving ranges. */
function impliedByFolding(predicate: Predicate, folded: Folded): Predicate {
  if (!('place' in predicate) || predicate.kind === 'computed') return anyRow;
  const { place } = predicate;
  const column = folded.columns[place] as Column;
  if (column.type !== 'text') return predicate;
  if (predicate.kind === 'in')
    return listOf(
      place,
      column,
      predicate.values.map((value) => foldedText(value, folded)),
    );
  if (predicate.kind === 'test' && predicate.operator === 'eq')
    return listOf(place, column, [foldedText(predicate.value, folded)]);
  if (predicate.kind !== 'decoded' || !predicate.ignoreCase) return anyRow;
  // A restored cluster starts under an older protocol version than its indexes may have.
  const texts = (predicate.operands as readonly (string | null)[]).map(
    (text) => text && foldCase(text, folded.folding),
  );
  if (predicate.rules.kind === 'equality') return listOf(place, column, texts);
  if (!predicate.rules.isKeyPrefix) return anyRow;
  return testOf(place, 'prefix', keyPrefix(column.nullable, texts[0] as string), null);
}

/** What all keys of a range start with. It includes all of the range's text, because text has no other bounds here. */
function sharedPrefix({ low, high }: KeyRange): string {
  if (high === afterPrefix(low)) return low;
  let length = 0;
  while (length < low.length && low[length] === high?.[length]) length++;
  return low.slice(0, length);
}

/** The ranges of the index that hold every matching row. */
export function narrowFolded(predicate: Predicate, folded: Folded): Pick<Narrowing, 'ranges' | 'score'> {
  const implied = mapTerms(predicate, (term) => impliedByFolding(term, folded));
  const { ranges, score } = new Bounds(implied).narrow(folded.places);
  if (folded.partialEntries === undefined) return { ranges, score };
  const search = new SpellingSearch(folded.partialEntries);
  const others = ranges.flatMap((range) => search.otherSpellings(sharedPrefix(range)));
  return { ranges: others.length === 0 ? ranges : withPrefixes(ranges, others), score };
}
