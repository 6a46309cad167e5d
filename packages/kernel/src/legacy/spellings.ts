import { afterPrefix, utf8Key } from '@kimberlite/language/packed';
import { foldCase, foldingTable } from '@kimberlite/language/values';
import type { IndexState } from '../state/state.ts';

// An `ignoreCase` index from protocol version 3 folds only some letters, so text that is equal under full case folding
// can have several spellings in it, such as `fi` and the ligature `ﬁ`. To find them, the search substitutes each
// unfolded letter at each offset of the key, and follows only the prefixes that have entries.

/** A letter that only the full folding changes, and the result. Both are UTF-8 byte strings. */
type Variant = readonly [letter: string, folded: string];

let variants: ReadonlyMap<string, readonly Variant[]> | undefined;

/** The letters that case folding changes, grouped by the first byte of their folded form. */
function variantTable(): ReadonlyMap<string, readonly Variant[]> {
  if (variants !== undefined) return variants;
  const built = new Map<string, Variant[]>();
  for (const [code, to] of foldingTable()) {
    const letter = String.fromCodePoint(code);
    if (foldCase(letter, 'partial') !== letter) continue;
    const folded = utf8Key(to);
    built.set(folded.charAt(0), [...(built.get(folded.charAt(0)) ?? []), [utf8Key(letter), folded]]);
  }
  variants = built;
  return built;
}

/** Comparing more variants than this takes about as long as a lookup, and counts as one. */
const fewCandidates = 16;
/**
 * The most index lookups that one query or write spends on finding spellings. The search needs a limit because it
 * cannot pause. An ordinary key takes only a few.
 */
const stepsMax = 65_536;

export class SpellingSearch {
  private readonly entries: IndexState['entries'];
  private steps = 0;

  constructor(entries: IndexState['entries']) {
    this.entries = entries;
  }

  /**
   * Returns the other spellings of `key` to scan as prefixes. Together with `key` itself, they cover every entry whose
   * fully folded key starts with `key`. They may also cover entries that do not match: bytes of a number can look like
   * a letter, and a search that reaches `stepsMax` returns shorter prefixes.
   */
  otherSpellings(key: string): readonly string[] {
    const found: string[] = [];
    const open: (readonly [spelled: string, rest: string])[] = [['', key]];
    for (const [spelled, rest] of open) {
      let at = 0;
      for (; at < rest.length; at++) {
        const candidates = variantTable().get(rest.charAt(at));
        if (candidates === undefined) continue;
        if (this.steps >= stepsMax) break;
        if (candidates.length > fewCandidates) this.steps += 1;
        const tail = rest.slice(at);
        for (const [letter, folded] of candidates) {
          // Also accept a letter of which `tail` has only the beginning. For example, the `prefix` condition `f` must
          // find `ﬁ`, which folds to `fi`.
          if (!tail.startsWith(folded) && !folded.startsWith(tail)) continue;
          const prefix = spelled + rest.slice(0, at) + letter;
          if (this.hasEntry(prefix)) open.push([prefix, tail.slice(folded.length)]);
        }
      }
      if (spelled !== '' || at < rest.length) found.push(spelled + rest.slice(0, at));
    }
    return found;
  }

  private hasEntry(prefix: string): boolean {
    this.steps += 1;
    return this.entries.ascend(prefix, afterPrefix(prefix)).key?.startsWith(prefix) === true;
  }
}
