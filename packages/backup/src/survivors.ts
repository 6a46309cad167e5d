import { quorumsOfGroup } from '@kimberlite/vsr';
import type { Survey } from './directory/survey-directory.ts';

// Which of a lost cluster's data directories to restore, and whether it holds every acknowledged write.

/** A recovering replica has no state yet, and a quarantined one may have a wrong one. */
const hasTrustedState = ({ flaw }: Survey): boolean => flaw !== 'recovering' && flaw !== 'quarantined';

/**
 * Selects a log as a view change does: by its view, then by its length. A longer log of an earlier view ends with ops
 * that were never committed. Undefined without survivors.
 */
export const mostAdvanced = (survivors: readonly Survey[]): Survey | undefined =>
  [...survivors].sort(
    (a, b) => Number(hasTrustedState(b)) - Number(hasTrustedState(a)) || b.logView - a.logView || b.head - a.head,
  )[0];

/** Whether the survivor's log contains this committed op and continues after it. */
export const continues = (survivor: Survey, op: number, id: string): boolean =>
  hasTrustedState(survivor) && survivor.head > op && (op <= survivor.certain || survivor.uncertainIds.get(op) === id);

/**
 * Whether the survivors are a view-change quorum of one epoch. Each commit then involved one of them, so the most
 * advanced log has every committed op.
 */
export function formQuorum(survivors: readonly Survey[]): boolean {
  const group = mostAdvanced(survivors)?.group;
  if (group == null || survivors.some((survivor) => (survivor.group?.epoch ?? 0) > group.epoch)) return false;
  const counts = ({ replica, incarnation, flaw, group: own }: Survey): boolean =>
    flaw === null &&
    own?.epoch === group.epoch &&
    group.voters.includes(replica) &&
    incarnation >= (group.incarnations[replica] ?? 0);
  return new Set(survivors.filter(counts).map(({ replica }) => replica)).size >= quorumsOfGroup(group).viewChange;
}
