import { quorumsOf } from '@kimberlite/base';
import type { StatusRow } from '@kimberlite/wire';

/**
 * Whether a running replica could serve as the primary now. It still counts as fit during a view change, because the
 * primary role may need several view changes to rotate to it.
 */
export function isFitForPrimary(row: StatusRow): boolean {
  const { status, role, voters, health, warnings = [] } = row;
  if (health === undefined || role === 'standby' || (status !== 'normal' && status !== 'view-change')) return false;
  const reached = health.contacts.filter((peer) => voters.includes(peer)).length + 1;
  const hasGoodDisk = row.diskRoom === 'enough' && row.damageFound <= row.damageRepaired;
  const hasGoodClock = row.clockOffsetUs !== null && !warnings.some(({ code }) => code === 'clock-jump');
  return health.isCaughtUp && reached >= quorumsOf(voters.length).viewChange && hasGoodDisk && hasGoodClock;
}
