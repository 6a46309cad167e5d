import { formatView } from '@kimberlite/base';
import type { ApplyEffects, Checker, Fail, World } from './checker.ts';
import type { Commits } from './commits.ts';
import type { Groups } from './groups.ts';

/** The effects that the state machine returned for one op, not yet emitted. */
interface PendingEffects {
  readonly op: number;
  /** One list per request. */
  readonly lists: (readonly unknown[])[];
}

/** Whether `effects` is exactly the concatenation of the lists. */
function isComplete({ lists }: PendingEffects, effects: readonly unknown[]): boolean {
  let at = 0;
  for (const list of lists) for (const effect of list) if (effects[at++] !== effect) return false;
  return at === effects.length;
}

/**
 * Checks the effect rules of docs/internals/kernel.md. Every replica emits each op's effects once per boot, complete
 * and in order. `primary` is set only on a primary, and always when the replica also replies to the client. `replay` is
 * set only for ops committed before the boot, and for all that the superblock recorded as committed.
 */
export function effects(world: World, groups: Groups, commits: Commits, fail: Fail): Checker {
  const pendingEffects: (PendingEffects[] | undefined)[] = [];
  const lastOp: number[] = [];
  /** By replica: the highest op that it emitted in this boot before it rebuilt its state. */
  const rebuiltAt: number[] = [];
  /** By replica: the effects so far of the last op that had to wait for a segment. */
  const interrupted: (PendingEffects | undefined)[] = [];
  const bootedAt: { readonly onDisk: number; readonly committed: number }[] = [];
  /** By replica: the last op whose effects it emitted as a backup, and when. */
  const asBackup: { readonly op: number; readonly atUs: number }[] = [];

  const checkFlags = (replica: number, { op, primary, replay }: ApplyEffects): void => {
    const { view, logView } = world.superblock(replica);
    const is = view === logView && groups.primaryOf(view) === replica;
    if (primary && !is)
      fail('effects', `replica ${replica} emits the effects of op ${op} as primary with ${formatView(view)} on disk`);
    const { onDisk, committed } = bootedAt[replica] ?? { onDisk: 0, committed: 0 };
    if (replay && op > committed)
      fail('effects', `replica ${replica} marks op ${op} as replayed; op ${committed} was the last before its boot`);
    if (!replay && op <= onDisk)
      fail('effects', `replica ${replica} marks op ${op} as new, but its superblock recorded it as committed`);
    if (!replay && op <= (rebuiltAt[replica] ?? 0))
      fail('effects', `replica ${replica} marks op ${op} as new again after rebuilding its state`);
    if (!primary) asBackup[replica] = { op, atUs: world.nowUs() };
  };

  const onEmitted = (replica: number, emitted: ApplyEffects): void => {
    const { op } = emitted;
    const first = pendingEffects[replica]?.shift();
    if (op <= (lastOp[replica] ?? 0))
      fail('effects', `replica ${replica} emits the effects of op ${op} after op ${lastOp[replica]}`);
    lastOp[replica] = op;
    if (first === undefined || first.op !== op || !isComplete(first, emitted.effects)) {
      const count = first?.lists.reduce((sum, { length }) => sum + length, 0);
      const expected = first === undefined ? 'nothing' : `${count} of op ${first.op}`;
      fail('effects', `replica ${replica} emits ${emitted.effects.length} effects of op ${op}, not ${expected}`);
    }
    checkFlags(replica, emitted);
  };

  /** A replica that rebuilds a corrupted or unreadable state emits earlier ops again, marked as replayed. */
  const onRebuild = (replica: number): void => {
    rebuiltAt[replica] = Math.max(rebuiltAt[replica] ?? 0, lastOp[replica] ?? 0);
    lastOp[replica] = 0;
    pendingEffects[replica] = [];
    bootedAt[replica] = { onDisk: bootedAt[replica]?.onDisk ?? 0, committed: commits.highest };
  };

  return {
    name: 'effects',
    booted: (replica) => {
      lastOp[replica] = rebuiltAt[replica] = 0;
      pendingEffects[replica] = [];
      bootedAt[replica] = { onDisk: world.superblock(replica).commit, committed: commits.highest };
    },
    executed: ({ replica, request: { op }, applied }) => {
      if (applied.effects.length === 0) return;
      const list = (pendingEffects[replica] ??= []);
      const last = list.at(-1);
      if (last?.op === op) last.lists.push(applied.effects);
      else list.push({ op, lists: [applied.effects] });
    },
    restored: (replica) => {
      if (world.flips.wasEver(replica)) onRebuild(replica);
      // Stop expecting the effects of an op that was interrupted to wait for a segment. The restored checkpoint skips
      // the rest of that op.
      else pendingEffects[replica] = pendingEffects[replica]?.filter((pending) => pending !== interrupted[replica]);
    },
    marked: (replica, name) => {
      if (name === 'op-waits-for-segment') interrupted[replica] = pendingEffects[replica]?.at(-1);
      if (name === 'state-dropped-for-segment' && world.packs(replica).hasFaults) onRebuild(replica);
    },
    handedOn: onEmitted,
    told: (replica, _connection, messages) => {
      const backup = asBackup[replica];
      if (backup === undefined || backup.atUs !== world.nowUs()) return;
      for (const message of messages) {
        if (message.type !== 'reply' || message.reply.type !== 'outcome' || message.reply.op !== backup.op) continue;
        fail('effects', `replica ${replica} replies for op ${backup.op} while emitting its effects as a backup`);
      }
    },
    ended: ({ replicas }) => {
      for (const { self } of replicas) {
        const left = pendingEffects[self]?.[0];
        if (left !== undefined) fail('effects', `replica ${self} executed op ${left.op} but never emitted its effects`);
      }
    },
  };
}
