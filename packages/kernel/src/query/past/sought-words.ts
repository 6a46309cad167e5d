import { err, ok, type Result } from '@kimberlite/base';
import type { KernelError, TextSearch } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import { entryDifference, lengthOf, textsOf, wordEnd } from '../../indexes/words/word-entries.ts';
import { wordsOf } from '../../indexes/words/words.ts';
import { noTextIndex, textIndexNotReady } from '../../rejections/reject-search.ts';
import type { IndexState, KernelState, QueryTable } from '../../state/state.ts';
import type { RecordMap } from '../../storage/pages/record-map.ts';
import { bytesPerWork, type Effort } from '../plan/effort.ts';
import { Intersection, type Postings, PrefixPostings, WordPostings } from '../scan/postings.ts';
import { PastEntries, undoneEntryBytes } from './past-indexes.ts';
import type { UndoneChange } from './past-types.ts';

/** A query's `search`, resolved against its table. */
export class SoughtWords {
  readonly index: IndexState;
  private readonly table: QueryTable;
  private readonly effort: Effort;
  private readonly words: ReadonlySet<string>;
  private readonly prefix: string | undefined;
  private past: PastEntries | undefined;

  private constructor(table: QueryTable, index: IndexState, { text, prefix }: TextSearch, effort: Effort) {
    const words = [...wordsOf(text, 'search')];
    this.index = index;
    this.table = table;
    this.effort = effort;
    this.prefix = prefix === true ? words.pop() : undefined;
    this.words = new Set(words);
    effort.chargePlanning(text.length);
  }

  /** Errors: IndexNotFound, StateTransitionFailed. */
  static open(
    state: Pick<KernelState, 'indexes'>,
    table: QueryTable,
    search: TextSearch,
    effort: Effort,
  ): Result<SoughtWords, KernelError> {
    const index = state.indexes.get(namedKey(table.tenantId, search.index));
    if (index?.search !== true || index.table !== table.name) return err(noTextIndex(table, search.index));
    if (index.filled !== null) return err(textIndexNotReady(index.name, index.problem));
    return ok(new SoughtWords(table, index, search, effort));
  }

  get entries(): RecordMap<string> {
    return this.past ?? this.index.entries;
  }

  matches(): Intersection {
    const { entries, prefix, effort } = this;
    const lists: Postings[] = Array.from(this.words, (word) => new WordPostings(entries, word, effort));
    if (prefix !== undefined) lists.push(new PrefixPostings(entries, prefix, effort));
    return new Intersection(lists);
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
    const { words, prefix } = this;
    if (!words.has(entry.slice(0, entry.indexOf(wordEnd))) && (prefix === undefined || !entry.startsWith(prefix)))
      return;
    this.past ??= new PastEntries(this.index.entries);
    this.past.move('', isPresent ? null : entry, isPresent ? entry : null);
    this.effort.memoryBytes += undoneEntryBytes + entry.length;
  }
}
