import type { AnsweredRow, StatusDocument } from '@kimberlite/tooling';

interface Misplaced {
  readonly primary: AnsweredRow;
  /** The first zone of `primaryZones` that has a voter, and a voter in it, one that answered if possible. */
  readonly zone: string;
  readonly voter: number;
}

/** Null unless a voter is in a zone that the primary prefers to its own. */
function misplaced({ primary: id, replicas }: StatusDocument): Misplaced | null {
  const primary = replicas.find(({ replica }) => replica === id);
  if (primary?.reachable !== true) return null;
  for (const zone of primary.primaryZones ?? []) {
    if (zone === primary.zone) return null;
    const voters = replicas.filter((row) => row.zone === zone && primary.voters.includes(row.replica));
    const voter = voters.find(({ reachable }) => reachable) ?? voters[0];
    if (voter !== undefined) return { primary, zone, voter: voter.replica };
  }
  return null;
}

/** Whether a voter is in a zone that the primary prefers to its own. */
export const isMisplaced = (status: StatusDocument): boolean => misplaced(status) !== null;

/** How much longer a transfer keeps the primary out of a preferred zone. Null if none does. */
export const holdSecondsOf = (status: StatusDocument): number | null =>
  misplaced(status)?.primary.primaryHoldSeconds ?? null;

/** Says when the primary returns to a preferred zone. Null if it is there, or none is preferred. */
export function describePlacement(status: StatusDocument): string | null {
  const found = misplaced(status);
  // Say nothing if the nodes disagree on `primaryZones`. The primary then does not move, and a separate warning reports
  // that.
  if (found === null || status.zoneWarnings?.some(({ code }) => code === 'primary-zones-differ')) return null;
  const { primary, zone, voter } = found;
  const seconds = primary.primaryHoldSeconds;
  if (seconds === undefined) return `The primary moves to the preferred zone ${zone} once a voter there is stable.`;
  const time = seconds < 90 ? `${seconds} s` : `${Math.round(seconds / 60)} minutes`;
  return `After a transfer, the primary stays out of the preferred zone ${zone} for another ${time}. To return it sooner, run \`kimberlite transfer --to ${voter}\`.`;
}
