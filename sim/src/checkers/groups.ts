import { assert } from '@kimberlite/base';
import { epochOf, foundingGroup, type Group, type Membership, viewsPerEpoch } from '@kimberlite/vsr';
import type { Checker, SuperblockView, World } from './checker.ts';

/** Replicas as the bits of their ids. */
export const bitsOf = (replicas: readonly number[]): number =>
  replicas.reduce((set, replica) => set | (1 << replica), 0);

/** Whether two memberships have the same group, created by the same op. */
function isSame(a: Membership, b: Membership): boolean {
  const same = (x: readonly unknown[], y: readonly unknown[]): boolean =>
    x.length === y.length && x.every((value, i) => value === y[i]);
  const [left, right] = [a.group, b.group];
  return (
    a.boundary?.id === b.boundary?.id &&
    left.epoch === right.epoch &&
    same(left.voters, right.voters) &&
    same(left.standbys, right.standbys) &&
    same(left.incarnations, right.incarnations) &&
    same(left.addresses, right.addresses)
  );
}

/**
 * The group of each epoch, taken from the first superblock written in it. A replica persists a view before it sends a
 * message of that view, so every epoch is known before its first message.
 */
export class Groups {
  readonly checker: Checker;
  private readonly known: Membership[];
  private readonly listeners: ((replica: number, membership: Membership) => void)[] = [];
  private readonly conflictListeners: ((replica: number, superblock: SuperblockView) => void)[] = [];

  constructor(world: World) {
    this.known = [{ group: foundingGroup(world.nodes), boundary: null }];
    this.checker = {
      name: 'epochs',
      superblockWritten: (replica, superblock) => this.onSuperblock(replica, superblock),
      // A newly formatted directory reports its first superblock only as synced.
      superblockSynced: (replica, superblock) => this.onSuperblock(replica, superblock),
    };
  }

  /** Called for each epoch, when the first superblock of it is seen. */
  onNew(listener: (replica: number, membership: Membership) => void): void {
    this.listeners.push(listener);
  }

  /** Called for each superblock whose group differs from the first one seen for its epoch. */
  onConflict(listener: (replica: number, superblock: SuperblockView) => void): void {
    this.conflictListeners.push(listener);
  }

  get latest(): Group {
    const last = this.known.at(-1);
    assert(last !== undefined, 'the founding group is known');
    return last.group;
  }

  get lastTwo(): readonly Group[] {
    return this.known.slice(-2).map(({ group }) => group);
  }

  /** The group of the view's epoch, or the latest group if no replica has entered that epoch. */
  of(view: number): Group {
    return this.known[epochOf(view)]?.group ?? this.latest;
  }

  /** The last op of the epoch before the view's. */
  boundaryOf(view: number): Membership['boundary'] {
    return this.known[epochOf(view)]?.boundary ?? null;
  }

  votersOf(view: number): readonly number[] {
    return this.of(view).voters;
  }

  /**
   * Returns the view's primary. The voters take turns; in every epoch but the first, the rotation starts at the epoch's
   * view 1 instead of view 0.
   */
  primaryOf(view: number): number {
    const { epoch, voters } = this.of(view);
    const number = view - epoch * viewsPerEpoch;
    const rotation = epoch === 0 ? number : Math.max(0, number - 1);
    return voters[rotation % voters.length] ?? 0;
  }

  private onSuperblock(replica: number, superblock: SuperblockView): void {
    const { view, membership } = superblock;
    if (membership === null) {
      if (epochOf(view) !== 0) for (const listener of this.conflictListeners) listener(replica, superblock);
      return;
    }
    const { epoch } = membership.group;
    const known = this.known[epoch];
    if (epochOf(view) !== epoch || (known !== undefined && !isSame(known, membership))) {
      for (const listener of this.conflictListeners) listener(replica, superblock);
    }
    if (known !== undefined) return;
    this.known[epoch] = membership;
    for (const listener of this.listeners) listener(replica, membership);
  }
}
