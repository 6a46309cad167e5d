import type { Result } from '@kimberlite/base';
import { type Column, inValuesMax, type KernelError, rowsExaminedMax } from '@kimberlite/language';
import { nullPart, packedKeyPart, tags } from '@kimberlite/language/packed';
import type { Comparable } from '../../conditions/comparable.ts';
import { oneOf } from '../../conditions/compile-where.ts';
import { mapTerms, type Predicate } from '../../conditions/predicate.ts';
import { type Effort, lookupWork, sliceWork, type Steps } from '../plan/effort.ts';
import type { Offer, Sink } from '../scan/scan.ts';
import { type Found, type Search, search, type Source } from '../scan/search.ts';
import { RelatedTest } from './related-test.ts';

// A condition such as `customer.country` on orders can be answered in two ways. Probing scans the orders and looks up
// each customer. Listing finds the matching customers and turns their keys into an `in` condition, for which an index
// can be used. Nothing tells in advance which is cheaper, so both take turns. Whenever a list is complete, the probing
// search restarts with it.

/** Work of the first turn, which is enough to read a few rows by key. Turns then double, up to a slice. */
const firstTurnWork = 256;
/** The most conditions on related rows that one search tries to turn into lists of keys. */
const listedTestsMax = 8;
/**
 * The most work that a search in the log may spend on listing the keys of related rows. It equals the work of looking
 * up `rowsExaminedMax` rows.
 */
const listingWorkMax = rowsExaminedMax * lookupWork;
/** Memory of a listed value and of its key range, apart from their text. */
const listedValueBytes = 256;

/** The memory of one search's lists, which is free again when it ends. */
interface Held {
  bytes: number;
}

/** Collects, for each column of the tested table, the values that lead to a matching related row. */
class KeyLists implements Sink {
  readonly places: readonly number[];
  readonly isSatisfied = (): boolean => this.isTooLong;
  /** For each column, the values found so far, keyed by their key encoding. */
  readonly lists: readonly Map<string, Comparable>[];
  isTooLong = false;
  private readonly columns: readonly Column[];
  private readonly effort: Effort;
  private readonly held: Held;

  constructor({ relation, from, places, tables }: RelatedTest, held: Held) {
    this.held = held;
    this.places = relation.isMany ? relation.reference.places : relation.table.keyPlaces;
    this.columns = places.map((place) => from.columns[place] as Column);
    this.lists = places.map(() => new Map());
    this.effort = tables.effort;
  }

  take({ cells }: Offer): void {
    const { places, effort } = this;
    if (places.some((place) => cells.data.getUint8(cells.offsets[place] as number) === tags.null)) return;
    for (const [i, list] of this.lists.entries()) {
      const place = places[i] as number;
      const part = packedKeyPart(this.columns[i] as Column, cells.memory, cells.offsets[place] as number);
      effort.work += 2;
      if (list.has(part)) continue;
      list.set(part, cells.comparable(place));
      effort.work += lookupWork;
      const bytes = listedValueBytes + 2 * part.length;
      effort.memoryBytes += bytes;
      this.held.bytes += bytes;
      this.isTooLong ||= list.size > inValuesMax;
    }
  }
}

/** An equivalent condition that narrows by the table's own columns, or null if too many related rows match. */
function* listed(test: RelatedTest, held: Held): Steps<Predicate | null> {
  const { source, predicate, places, from } = test;
  const sinkFor = (): KeyLists => new KeyLists(test, held);
  const found = yield* searchRelated(source, { predicate, order: [], askedOrder: [], sortWork: 0, sinkFor });
  if (!found.ok || found.value.sink.isTooLong) return null;
  const parts = found.value.sink.lists.map((list, i) => {
    const place = places[i] as number;
    if (test.ifMissing && from.columns[place]?.nullable) list.set(nullPart, null);
    return oneOf(place, list);
  });
  // With several columns, keep the original test too: their lists also admit combinations that no matching row has.
  return parts.length === 1 ? (parts[0] as Predicate) : { kind: 'and', parts: [...parts, test] };
}

/**
 * Collects the tests of related rows whose keys could narrow the search. A test that accepts a missing parent qualifies
 * only if the reference has one column and cannot dangle, because a missing parent then equals a null in that column.
 */
function listable(predicate: Predicate, found: RelatedTest[] = []): readonly RelatedTest[] {
  if (predicate.kind === 'and' || predicate.kind === 'or') for (const part of predicate.parts) listable(part, found);
  if (!(predicate instanceof RelatedTest)) return found;
  if (!predicate.ifMissing || (predicate.places.length === 1 && !predicate.tables.mayDangle)) found.push(predicate);
  return found;
}

type Searched<S> = Result<Found<S>, KernelError>;

/** Ends a computation early. A search then counts the rows that it has examined. */
const abandon = (steps: Steps<unknown>): void => void steps.return(undefined);

function* race<S extends Sink>(source: Source, wanted: Search<S>, tests: readonly RelatedTest[]): Steps<Searched<S>> {
  const { effort } = source;
  const held = { bytes: 0 };
  const listings = new Map(tests.map((test) => [test, listed(test, held)]));
  let { predicate } = wanted;
  let own = search(source, wanted);
  let found: Searched<S> | undefined;
  let workLeft = effort.isInLog ? listingWorkMax : Number.POSITIVE_INFINITY;
  try {
    for (let turn = firstTurnWork; listings.size > 0 && workLeft > 0; turn = Math.min(2 * turn, sliceWork)) {
      // If the probing search fails on a limit for queries in the log, keep listing keys: a retry with a list may
      // succeed.
      found ??= yield* effort.spend(own, turn);
      if (found !== undefined && (found.ok || effort.isOverMemory)) return found;
      const share = Math.ceil(turn / listings.size);
      for (const [test, listing] of listings) {
        const { work } = effort;
        const list = yield* effort.spend(listing, share);
        workLeft -= effort.work - work;
        if (list !== undefined) listings.delete(test);
        if (list === undefined || list === null) continue;
        predicate = mapTerms(predicate, (term) => (term === test ? list : term));
        abandon(own);
        own = search(source, { ...wanted, predicate });
        found = undefined;
      }
    }
    return found ?? (yield* own);
  } finally {
    for (const steps of [own, ...listings.values()]) abandon(steps);
    effort.memoryBytes -= held.bytes;
  }
}

/** Like `search`, but it can also start from the related rows that the condition asks for. */
export function searchRelated<S extends Sink>(source: Source, wanted: Search<S>): Steps<Searched<S>> {
  const tests = listable(wanted.predicate);
  return tests.length === 0 ? search(source, wanted) : race(source, wanted, tests.slice(0, listedTestsMax));
}
