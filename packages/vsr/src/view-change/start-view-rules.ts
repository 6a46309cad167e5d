/**
 * The inputs of the rules for receiving start_view (Table C). The message is from its view's primary, and not from an
 * older view.
 */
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
  // A delayed start_view of the current view must not truncate acknowledged ops.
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
