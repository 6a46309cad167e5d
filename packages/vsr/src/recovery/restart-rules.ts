export interface RestartFacts {
  readonly alone: boolean;
  /** view = log_view. */
  readonly settled: boolean;
  readonly headCertain: boolean;
  readonly primary: boolean;
}

export type RestartAction = 'next-view-alone' | 'resume-view-change' | 'normal' | 'next-view' | 'recovering-head';

/** Table E. Rows about the superblock itself and the checkpoint are decided before a replica is made. */
export const restartTable: readonly {
  readonly name: string;
  readonly matches: (f: RestartFacts) => boolean;
  readonly action: RestartAction;
}[] = [
  { name: 'n = 1', matches: (f) => f.alone, action: 'next-view-alone' },
  { name: 'view > log_view', matches: (f) => !f.alone && !f.settled, action: 'resume-view-change' },
  {
    name: 'settled, head certain, backup',
    matches: (f) => !f.alone && f.settled && f.headCertain && !f.primary,
    action: 'normal',
  },
  {
    // A primary that restarts never resumes its view (pitfall 16).
    name: 'settled, head certain, primary',
    matches: (f) => !f.alone && f.settled && f.headCertain && f.primary,
    action: 'next-view',
  },
  {
    name: 'settled, head uncertain',
    matches: (f) => !f.alone && f.settled && !f.headCertain,
    action: 'recovering-head',
  },
];
