import type { LiveMember } from './live-member.ts';

/**
 * Groups the live queries of a set by the `basis` of their last run, which identifies the code and schemas that it
 * used. Queries with the same basis become outdated together, because each round leaves them all valid for one state.
 * So only one query per group needs checking.
 */
export class LiveBases<State> {
  private readonly groups = new Map<unknown, Set<LiveMember<State>>>();
  private readonly basisOf = new Map<LiveMember<State>, unknown>();

  /**
   * Records the basis of a member's latest run. Call it after each run. A member without a basis gets a group of its
   * own.
   */
  set(member: LiveMember<State>, basis: unknown = member): void {
    if (this.basisOf.get(member) === basis) return;
    this.delete(member);
    this.basisOf.set(member, basis);
    this.groups.set(basis, (this.groups.get(basis) ?? new Set<LiveMember<State>>()).add(member));
  }

  delete(member: LiveMember<State>): void {
    const basis = this.basisOf.get(member);
    const group = this.groups.get(basis);
    this.basisOf.delete(member);
    if (group?.delete(member) === true && group.size === 0) this.groups.delete(basis);
  }

  /**
   * Whether the definitions that some member's last run used have changed. Members that must run anyway are skipped,
   * because their last run may be from an earlier round.
   */
  isAnyOutdated(state: State): boolean {
    for (const group of this.groups.values()) {
      for (const { mustRun, call } of group) {
        if (mustRun) continue;
        if (call.isOutdated(state)) return true;
        break;
      }
    }
    return false;
  }
}
