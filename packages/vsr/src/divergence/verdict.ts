import type { Op } from '@kimberlite/base';
import type { Replica } from '../replica.ts';
import { reportsOf } from './reports.ts';
import { noReports, type PeerReports } from './state.ts';

export type Verdict =
  { readonly type: 'agreed' | 'open' | 'split' } | { readonly type: 'against'; readonly majority: string };

/** Compares `own` with each voter's hash for one op, null if unreported. A standby checks itself but is not counted. */
export function verdictOn(said: readonly (string | null)[], own: string, majority: number): Verdict {
  const counts = new Map<string, number>();
  let unheard = 0;
  for (const value of said) {
    if (value === null) unheard += 1;
    else counts.set(value, (counts.get(value) ?? 0) + 1);
  }
  if ((counts.get(own) ?? 0) >= majority) return { type: 'agreed' };
  for (const [value, count] of counts) if (count >= majority) return { type: 'against', majority: value };
  return { type: Math.max(0, ...counts.values()) + unheard < majority ? 'split' : 'open' };
}

interface Finding {
  readonly op: number;
  readonly own: string;
  readonly verdict: Verdict;
}

/**
 * Returns the verdict for the newest op on which enough voters have reported to decide. Older ops need no check: an
 * earlier divergence has either been repaired or shows at this op too.
 */
function newestVerdict<S, T extends { readonly op: Op }>(
  r: Replica<S>,
  of: (reports: PeerReports) => readonly T[],
  text: (said: T) => string,
): Finding | null {
  const { testimonies } = r.divergence;
  for (const own of of(reportsOf(r, r.self))) {
    const said = r.group.voters.map((replica) => {
      const about = of(testimonies[replica] ?? noReports).find(({ op }) => op === own.op);
      return about === undefined ? null : text(about);
    });
    const verdict = verdictOn(said, text(own), r.quorums.majority);
    if (verdict.type !== 'open') return { op: own.op, own: text(own), verdict };
  }
  return null;
}

export const findings = <S>(
  r: Replica<S>,
): readonly (Finding & { readonly cause: 'state' | 'sessions' | 'checkpoint' })[] =>
  (
    [
      [
        'state',
        newestVerdict(
          r,
          ({ reports }) => reports,
          ({ hash }) => hash,
        ),
      ],
      [
        'sessions',
        newestVerdict(
          r,
          ({ reports }) => reports,
          ({ sessions }) => sessions,
        ),
      ],
      [
        'checkpoint',
        newestVerdict(
          r,
          ({ marks }) => marks,
          ({ checksum }) => checksum,
        ),
      ],
    ] as const
  ).flatMap(([cause, finding]) => (finding === null ? [] : [{ cause, ...finding }]));
