import { err, ok, type Result } from '@kimberlite/base';
import type { KernelError, StoredRow, TextSearch } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import { continues, plainPrefix, type Prefix, prefixesOf } from '../../indexes/words/prefixes.ts';
import { entryDifference, lengthOf, sharesOf, textsOf, weightOf, wordEnd } from '../../indexes/words/word-entries.ts';
import { wordsOf } from '../../indexes/words/words.ts';
import { noTextIndex, textIndexNotReady } from '../../rejections/reject-search.ts';
import type { IndexState, QueryTable } from '../../state/state.ts';
import type { RecordMap } from '../../storage/pages/record-map.ts';
import { rulesIn } from '../../versions/rules.ts';
import { bytesPerWork, type Effort } from '../plan/effort.ts';
import type { QueryState } from '../plan/prepare-query.ts';
import { AnyPostings, termScore } from '../scan/any-postings.ts';
import { bonusOf, Intersection, type Match, type Postings, PrefixPostings, WordPostings } from '../scan/postings.ts';
import { PastEntries, undoneEntryBytes } from './past-indexes.ts';
import type { UndoneChange } from './past-types.ts';

/** A query's `search`, resolved against its table. */
export class SoughtWords {
  readonly index: IndexState;
  readonly isAny: boolean;
  /** Whether the search may test the rows that `where` selects, instead of reading the text index (see `RowSearch`). */
  readonly mayReadRows: boolean;
  /**
   * How rare each term is in the index, as encoded by `raritiesOf`. Empty until a ranked search with `match: 'any'`
   * sets it.
   */
  rarities = '';
  private readonly table: QueryTable;
  private readonly effort: Effort;
  /** Maps each complete word of the search to its term number. The terms in `prefixes` are numbered after them. */
  private readonly words: ReadonlyMap<string, number>;
  private readonly prefixes: readonly Prefix[];
  private past: PastEntries | undefined;

  private constructor(table: QueryTable, index: IndexState, search: TextSearch, effort: Effort, isWider: boolean) {
    const { text, prefix, match } = search;
    const words = [...wordsOf(text, 'search')];
    const typed = prefix === true ? words.pop() : undefined;
    this.index = index;
    this.isAny = match === 'any';
    this.mayReadRows = isWider;
    this.table = table;
    this.effort = effort;
    const prefixes = typed === undefined ? [] : isWider ? prefixesOf(typed) : [plainPrefix(typed)];
    // A partly typed Korean word can give two prefixes. With `match: 'any'`, keep only the last, which covers the whole
    // typed word. The first would match too many rows by itself.
    this.prefixes = this.isAny ? prefixes.slice(-1) : prefixes;
    this.words = new Map(Array.from(new Set(words), (word, term) => [word, term]));
    effort.chargePlanning(text.length);
  }

  /** Errors: IndexNotFound, StateTransitionFailed. */
  static open(
    state: Pick<QueryState, 'indexes' | 'version' | 'searchVersion'>,
    table: QueryTable,
    search: TextSearch,
    effort: Effort,
  ): Result<SoughtWords, KernelError> {
    const index = state.indexes.get(namedKey(table.tenantId, search.index));
    if (index?.search !== true || index.table !== table.name) return err(noTextIndex(table, search.index));
    if (index.filled !== null) return err(textIndexNotReady(index.name, index.problem));
    return ok(
      new SoughtWords(table, index, search, effort, rulesIn(state.searchVersion ?? state.version).hasWiderSearch),
    );
  }

  get entries(): RecordMap<string> {
    return this.past ?? this.index.entries;
  }

  get termCount(): number {
    return this.words.size + this.prefixes.length;
  }

  matches(): Intersection {
    const { entries, effort } = this;
    const lists: Postings[] = Array.from(this.words.keys(), (word) => new WordPostings(entries, word, effort));
    for (const prefix of this.prefixes) lists.push(new PrefixPostings(entries, prefix, effort));
    return new Intersection(this.isAny ? [new AnyPostings(lists, this.rarities, effort)] : lists);
  }

  textsOf(row: StoredRow): readonly string[] {
    return textsOf(this.table, this.index.places, row);
  }

  /**
   * Scores a row from its texts, without the index, with the same result as `matches`. Null if the row does not match.
   */
  matchOf(key: string, texts: readonly string[]): Match | null {
    const { words, prefixes, isAny } = this;
    const weights = new Map<number, number>();
    for (const [word, share] of sharesOf(texts)) {
      const term = words.get(word);
      if (term !== undefined) weights.set(term, weightOf(share));
      for (const [i, prefix] of prefixes.entries()) {
        if (!continues(prefix, word)) continue;
        const best = weights.get(words.size + i) ?? 0;
        weights.set(words.size + i, Math.max(best, weightOf(share) + bonusOf(prefix, word)));
      }
    }
    if (weights.size < (isAny ? 1 : this.termCount)) return null;
    let weight = 0;
    for (const [term, own] of weights) weight += isAny ? termScore(this.rarities, term, own) : own;
    return { key, weight, terms: [...weights.keys()] };
  }

  /** Undoes a change in the entries of the sought words. */
  undo({ key, before, after }: UndoneChange): void {
    const { table, index, effort } = this;
    const [from, to] = [textsOf(table, index.places, after), textsOf(table, index.places, before)];
    const length = lengthOf(from) + lengthOf(to);
    const difference = entryDifference(key, from, to);
    const work = difference === null ? Math.floor(length / bytesPerWork) : length + difference.work;
    effort.work += work;
    if (effort.isInLog) effort.examined += Math.floor(work / bytesPerWork);
    if (difference === null) return;
    for (const entry of difference.removed) this.restore(entry, false);
    for (const entry of difference.added) this.restore(entry, true);
  }

  private restore(entry: string, isPresent: boolean): void {
    const word = entry.slice(0, entry.indexOf(wordEnd));
    if (!this.words.has(word) && !this.prefixes.some((prefix) => continues(prefix, word))) return;
    this.past ??= new PastEntries(this.index.entries);
    this.past.move('', isPresent ? null : entry, isPresent ? entry : null);
    this.effort.memoryBytes += undoneEntryBytes + entry.length;
  }
}
