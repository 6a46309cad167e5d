// A long poll that is held back to save memory could miss the event that it waits for. Routes do not declare long
// polls, so they are recognised: several requests of one kind are idle at once, and none of that kind has had a large
// response.
//
// For example, once four requests like `GET rooms/7/events` are waiting together, `GET rooms/8/events` begins without
// delay.

import type { Job } from './protocol/messages.ts';

/**
 * A kind of request counts as a long poll once this many of its runs are idle at the same time. A single one may merely
 * be slow.
 */
const idleRunsMin = 4;
/**
 * Limits on the number of request kinds that a route remembers, and on the length of each. Kinds derive from paths,
 * which callers choose.
 */
const remembered = { kindsMax: 1024, lengthMax: 200 } as const;

interface Run {
  readonly job: Job;
}

/**
 * The kind of a request: its method, and the part of its path that `*` matches, since a framework serves many endpoints
 * behind one `*`. Segments that look like ids are ignored.
 */
function kindOf({ job: { input } }: Run): string {
  if (typeof input === 'string') return '';
  const segments = (input.params?.['*'] ?? '').slice(0, remembered.lengthMax).split('/');
  return `${input.method} ${segments.map((segment) => (/\d/.test(segment) ? ':' : segment)).join('/')}`;
}

/** Learns which kinds of request to one route are long polls. */
export class LongPolls {
  /** The classification of each kind of request (see `kindOf`), oldest first. */
  private readonly known = new Map<string, 'poll' | 'download'>();
  private readonly idle = new Map<string, Set<Run>>();

  has(run: Run): boolean {
    return this.known.size > 0 && this.known.get(kindOf(run)) === 'poll';
  }

  noteIdle(run: Run): void {
    const kind = kindOf(run);
    if (this.known.has(kind)) return;
    const runs = (this.idle.get(kind) ?? new Set()).add(run);
    this.idle.set(kind, runs);
    if (runs.size >= idleRunsMin) this.learn(kind, 'poll');
  }

  noteDownload(run: Run): void {
    this.learn(kindOf(run), 'download');
  }

  end(run: Run): void {
    if (this.idle.size === 0) return;
    const kind = kindOf(run);
    const runs = this.idle.get(kind);
    if (runs?.delete(run) === true && runs.size === 0) this.idle.delete(kind);
  }

  private learn(kind: string, verdict: 'poll' | 'download'): void {
    const { known } = this;
    this.idle.delete(kind);
    known.delete(kind);
    if (known.set(kind, verdict).size > remembered.kindsMax) known.delete(known.keys().next().value as string);
  }
}
