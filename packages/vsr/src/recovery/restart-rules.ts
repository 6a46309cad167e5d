export interface RestartFacts {
  readonly alone: boolean;
  /** The view equals the log view. */
  readonly settled: boolean;
  readonly headCertain: boolean;
  readonly primary: boolean;
}

export type RestartAction = 'next-view-alone' | 'resume-view-change' | 'normal' | 'next-view' | 'recovering-head';

/** The restart rules (Table E). The host rejects an unreadable superblock before it creates a replica. */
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
    // A restarted primary never resumes its view, because it may have sent prepares that it never wrote.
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
