import { useEffect, useState } from 'preact/hooks';

/** What the data browser shows. Each field needs the one before it, except `at`. */
export interface Place {
  readonly tenantId?: number | undefined;
  readonly table?: string | undefined;
  /** The text of each primary key column. */
  readonly key?: readonly string[] | undefined;
  /** The past log position at which to read the data, instead of reading the current state. */
  readonly at?: number | undefined;
  /** An error message, if the URL's parameters are invalid. */
  readonly problem?: string;
}

/** The route is in the URL fragment, which a browser sends to no server. */
export function linkTo({ tenantId, table, key = [], at }: Place): string {
  const query = new URLSearchParams();
  if (tenantId !== undefined) query.set('tenant', String(tenantId));
  if (table !== undefined) query.set('table', table);
  for (const part of key) query.append('key', part);
  if (at !== undefined) query.set('at', String(at));
  return `#data?${query}`.replace(/\?$/, '');
}

const natural = (text: string | null): number | undefined =>
  /^\d+$/.test(text ?? '') && Number.isSafeInteger(Number(text)) ? Number(text) : undefined;

/** The tenant that the address of any page names. */
export const tenantOf = (fragment: string): number | undefined =>
  natural(new URLSearchParams(fragment.split('?')[1]).get('tenant'));

/** Parses the URL fragment of the data browser. Returns null if the fragment belongs to another page. */
export function placeOf(fragment: string): Place | null {
  if (!fragment.startsWith('#data')) return null;
  const query = new URLSearchParams(fragment.slice('#data'.length));
  const invalid = ['tenant', 'at'].find((name) => query.has(name) && natural(query.get(name)) === undefined);
  if (invalid !== undefined)
    return {
      problem: `In the address, "${invalid}" must be a whole number below 2⁵³, but is "${query.get(invalid)}".`,
    };
  return {
    tenantId: natural(query.get('tenant')),
    table: query.get('table') ?? undefined,
    key: query.has('key') ? query.getAll('key') : undefined,
    at: natural(query.get('at')),
  };
}

export function useFragment(): string {
  const [fragment, setFragment] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setFragment(location.hash);
    addEventListener('hashchange', follow);
    follow();
    return () => removeEventListener('hashchange', follow);
  }, []);
  return fragment;
}
