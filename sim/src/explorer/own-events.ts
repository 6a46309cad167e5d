import { registrationOp } from './cluster-requests.ts';
import type { DurableImage } from './durable-image.ts';
import { type CrashOutcome, kept, type Local, type LocalEvent, lost, timerBit, timerNames } from './local.ts';
import { firstView, lastView, replicaCount, type World } from './world.ts';

// Events at one replica that need no message: timers, I/O completions and crashes.

/** Whether an armed timer may fire within the bounds of the world. */
function mayFire({ replica: r }: Local, timer: (typeof timerNames)[number], world: World): boolean {
  switch (timer) {
    case 'heartbeat-timeout':
    case 'view-change':
      return r.view < lastView(world);
    case 'heartbeat':
      // Allow `world.heartbeats` heartbeats per view. Do not count the heartbeat that opened the view, nor, in view 1,
      // the one that announced the commit of the clients' registration.
      return r.detector.heartbeatNumber - (r.view === firstView ? 1 : 0) <= world.heartbeats;
    case 'repair': {
      const attempts = [...r.repair.fetches.values()].map((fetch) => fetch.attempts);
      if (r.repair.headerFetch !== null) attempts.push(r.repair.headerFetch.attempts);
      return Math.max(0, ...attempts) < world.repairAttempts;
    }
    default:
      return true;
  }
}

export function ownEvents(local: Local, world: World): readonly Exclude<LocalEvent, { type: 'deliver' }>[] {
  const { timers, writes, superblockWrite, reads } = local;
  const due = timerNames.filter((timer) => (timers & timerBit(timer)) !== 0 && mayFire(local, timer, world));
  return [
    ...(superblockWrite === null ? [] : [{ type: 'superblock-written' } as const]),
    // The log completes appends in the order in which they were made.
    ...writes.slice(0, 1).map(({ header }) => ({ type: 'log-written', op: header.op, id: header.id }) as const),
    ...reads.map(({ op, id }) => ({ type: 'read-done', op, id }) as const),
    ...due.map((timer) => ({ type: 'timer', timer }) as const),
  ];
}

/** Every combination of pending writes being kept or lost in a crash. */
function writeOutcomes(count: number): readonly string[] {
  let outcomes: readonly string[] = [''];
  for (let i = 0; i < count; i++) outcomes = outcomes.flatMap((before) => [before + kept, before + lost]);
  return outcomes;
}

/**
 * Ops whose header record a crash may have torn. A header record is written once its prepare is durable. Opening the
 * log rewrites a missing record, and also a torn one unless a later append was lost too: the remains of that append
 * might be a newer prepare of the same op.
 */
function tearable({ image, writes }: Local, outcome: string): readonly number[] {
  const lastLost = outcome.lastIndexOf(lost);
  if (lastLost < 0) return [];
  const older = writes.slice(0, lastLost).filter((_, i) => outcome.charAt(i) === kept);
  return [...intactOps(image).filter((op) => op > registrationOp), ...older.map(({ header }) => header.op)];
}

const intactOps = (image: DurableImage): readonly number[] =>
  [...image.slots].filter(([, slot]) => slot.kind === 'intact').map(([op]) => op);

/**
 * Crash and restart are one event. A replica that is down receives and does nothing, so events elsewhere during that
 * time are equivalent to events just before the crash. A replica that stays down is one that is never scheduled.
 */
export function crashes(local: Local, world: World, mayRot: boolean): readonly CrashOutcome[] {
  const { image, writes, superblockWrite, replica } = local;
  const superblocks = superblockWrite === null ? [false] : [false, true];
  const outcomes = superblocks.flatMap((superblockKept) =>
    writeOutcomes(writes.length).flatMap((fates) =>
      [0, ...tearable(local, fates)].map((torn) => ({ superblockKept, writes: fates, torn, rotted: 0 })),
    ),
  );
  const rot = mayRot ? intactOps(image) : [];
  const all = outcomes.flatMap((outcome) => [outcome, ...rot.map((rotted) => ({ ...outcome, rotted }))]);
  return all.filter(({ superblockKept }) => {
    const { view, logView } = superblockKept && superblockWrite !== null ? superblockWrite : image.superblock;
    // A restarted primary enters the next view, which must not exceed the world's last view.
    const entersNext = view === logView && view % replicaCount === replica.self;
    return view < lastView(world) || !entersNext;
  });
}
