/** What to do with a start_view from the primary of its view, `view >= own`. */
export interface StartViewFacts {
  readonly status: 'normal' | 'view-change' | 'recovering-head';
  readonly sameView: boolean;
  readonly longer: boolean;
  readonly thisBoot: boolean;
  readonly coversFound: boolean;
}

export const startViewTable: readonly {
  readonly name: string;
  readonly matches: (f: StartViewFacts) => boolean;
  readonly action: 'ignore' | 'extend' | 'install';
}[] = [
  // A delayed one of the current view must not truncate (pitfall 49).
  { name: 'normal, not longer', matches: (f) => f.status === 'normal' && f.sameView && !f.longer, action: 'ignore' },
  { name: 'normal, longer', matches: (f) => f.status === 'normal' && f.sameView && f.longer, action: 'extend' },
  { name: 'normal, higher view', matches: (f) => f.status === 'normal' && !f.sameView, action: 'install' },
  { name: 'view change', matches: (f) => f.status === 'view-change', action: 'install' },
  {
    name: 'recovering head, higher view',
    matches: (f) => f.status === 'recovering-head' && !f.sameView,
    action: 'install',
  },
  {
    name: 'recovering head, answer to this boot',
    matches: (f) => f.status === 'recovering-head' && f.sameView && f.thisBoot && f.coversFound,
    action: 'install',
  },
  {
    name: 'recovering head, anything else',
    matches: (f) => f.status === 'recovering-head' && f.sameView && !(f.thisBoot && f.coversFound),
    action: 'ignore',
  },
];
