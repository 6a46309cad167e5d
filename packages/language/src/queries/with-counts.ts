import { withRelationsMax } from '../limits/limits.ts';
import { isRecord } from '../values/canonical-json.ts';

type Members = Readonly<Record<string, unknown>>;

/**
 * Rewrites the counts in one level's `with` as selected computed columns, which `where` and `orderBy` can then name.
 * Anything malformed stays in `with`, so that validation words the error.
 */
export function withCountsComputed<Level extends object>(level: Level): Level {
  const { with: wanted, computed = {}, select } = level as Members;
  if (!isRecord(wanted) || !isRecord(computed)) return level;
  const isCount = ([name, member]: readonly [string, unknown]): boolean =>
    isRecord(member) &&
    member['count'] === true &&
    !Object.hasOwn(computed, name) &&
    Object.keys(member).every((key) => key === 'count' || key === 'where');
  const entries = Object.entries(wanted);
  if (entries.length > withRelationsMax || !entries.some(isCount)) return level;
  const counts = entries
    .filter(isCount)
    .map(([name, member]) => [name, { ...(member as Members), count: name }] as const);
  const names = counts.map(([name]) => name);
  return {
    ...level,
    with: Object.fromEntries(entries.filter((entry) => !isCount(entry))),
    computed: { ...computed, ...Object.fromEntries(counts) },
    select: Array.isArray(select) ? [...select, ...names.filter((name) => !select.includes(name))] : select,
  };
}
