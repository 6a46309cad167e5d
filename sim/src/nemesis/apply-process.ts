import type { ActionOf, Outage } from './action.ts';
import { type ActionEffect, type FaultWorld, takeDown } from './world.ts';

const effectOf = (done: boolean): ActionEffect => (done ? 'struck' : 'nothing');

export function endProcess(
  world: FaultWorld,
  action: ActionOf<'crash' | 'kill' | 'stop' | 'pause' | 'upgrade'>,
): ActionEffect {
  const { kind, replica, forUs } = action;
  switch (kind) {
    case 'crash':
      return effectOf(takeDown(world, replica, forUs));
    case 'kill':
      return effectOf(takeDown(world, replica, forUs, 'everything'));
    case 'stop':
      return handOverAndStop(world, replica, forUs);
    case 'pause':
      return pause(world, replica, forUs);
    case 'upgrade':
      return upgrade(world, replica, forUs);
  }
}

/** Installs the next release. A machine that already has the newest only restarts. */
function upgrade(world: FaultWorld, replica: number, forUs: number): ActionEffect {
  if (!takeDown(world, replica, forUs, 'everything')) return 'nothing';
  world.cluster.releases.install(replica);
  return 'struck';
}

function pause({ cluster, later }: FaultWorld, replica: number, forUs: number): ActionEffect {
  const machine = cluster.machines[replica];
  if (machine === undefined || machine.power !== 'on') return 'nothing';
  machine.pause();
  later(forUs, () => machine.resume());
  return 'struck';
}

/** How long a graceful stop may take. A handover takes at most 1.5 seconds, but a pause may delay it. */
const stopWithinUs = 8_000_000;

/**
 * The longest delay between the steps of a primary's graceful stop: notifying its clients, transferring its role, and
 * stopping.
 */
const handoverStepUsMax = 50_000;

/** How often a stopping node looks whether its last checkpoint is stored, and how long it waits for that. */
const lastCheckpointUs = { poll: 10_000, max: 2_000_000 } as const;

/** Stops a node gracefully. If replays are costly in this run, it first waits for a checkpoint, as a real node does. */
function handOverAndStop(world: FaultWorld, replica: number, forUs: number): ActionEffect {
  const machine = world.cluster.machines[replica];
  if (!world.cluster.hasCostlyReplay || machine?.power !== 'on' || machine.host === null)
    return announceAndStop(world, replica, forUs);
  const { host } = machine;
  machine.input(() => {
    const checkpoint = host.checkpointBeforeStop();
    const poll = (waitedUs: number): void => {
      if (machine.host !== host) return;
      if (!checkpoint.isPending || waitedUs >= lastCheckpointUs.max) announceAndStop(world, replica, forUs);
      else world.later(lastCheckpointUs.poll, () => poll(waitedUs + lastCheckpointUs.poll));
    };
    world.later(0, () => poll(0));
  });
  return 'waiting';
}

/**
 * Before it stops, a primary announces its successor, and half of the time also transfers its role. These
 * choices are derived from `forUs`, so the action needs no further fields.
 */
function announceAndStop(world: FaultWorld, replica: number, forUs: number): ActionEffect {
  const machine = world.cluster.machines[replica];
  const stepUs = forUs % handoverStepUsMax;
  if (machine?.power !== 'on' || machine.host?.status()?.role !== 'primary' || stepUs === 0)
    return stop(world, replica, forUs);
  const { host } = machine;
  const after = (delayUs: number, work: () => void): void =>
    world.later(delayUs, () => void (machine.host === host && machine.power === 'on' && work()));
  machine.input(() => void host.announceHandover(() => true));
  if (forUs % 2 === 1) after(stepUs, () => machine.input(() => void host.transfer()));
  after(2 * stepUs, () => stop(world, replica, forUs));
  return 'waiting';
}

/** Stops gracefully: the process hands over, closes its log and exits. */
function stop(world: FaultWorld, replica: number, forUs: number): ActionEffect {
  const { cluster, later, struck } = world;
  const machine = cluster.machines[replica];
  if (machine === undefined || machine.power !== 'on' || machine.host === null) return 'nothing';
  const { host, incarnation } = machine;
  machine.input(() =>
    host.stop(() =>
      later(0, () => {
        if (machine.incarnation !== incarnation || machine.power === 'off') return;
        struck('stop');
        takeDown(world, replica, forUs, 'everything');
      }),
    ),
  );
  later(stopWithinUs, () => {
    if (machine.incarnation !== incarnation || machine.power !== 'on' || host.phase !== 'stopping') return;
    cluster.fail('liveness', `replica ${replica} was asked to stop ${stopWithinUs} us ago and still runs`);
  });
  return 'waiting';
}

type Armed = ActionOf<'crash-mid-turn' | 'crash-in-view-change'>;

export function crashMidTurn(world: FaultWorld, { replica, calls, forUs }: Armed): ActionEffect {
  const { cluster, later, struck } = world;
  const machine = cluster.machines[replica];
  if (machine === undefined || machine.power !== 'on') return 'nothing';
  machine.armCrash(calls, () => {
    struck('crash-mid-turn');
    later(forUs, () => cluster.boot(replica));
  });
  return 'waiting';
}

/** Arms a crash when the replica is next in a view change. */
export function crashInViewChange(world: FaultWorld, { replica, calls, forUs }: Armed): ActionEffect {
  const { cluster, later, struck } = world;
  const machine = cluster.machines[replica];
  if (machine === undefined) return 'nothing';
  const before = cluster.whenTurned;
  // This flag makes the hook fire only once. Removing the hook is not always possible, because a later hook may have
  // wrapped it.
  let isArmed = true;
  const hook: NonNullable<typeof before> = (who, state) => {
    before?.(who, state);
    if (!isArmed || who !== replica || state.status !== 'view-change') return;
    isArmed = false;
    if (cluster.whenTurned === hook) cluster.whenTurned = before;
    machine.armCrash(calls, () => {
      struck('crash-in-view-change');
      later(forUs, () => cluster.boot(replica));
    });
  };
  cluster.whenTurned = hook;
  return 'waiting';
}

export function crashAll(world: FaultWorld, outages: readonly Outage[]): ActionEffect {
  const existing = outages.filter(({ replica }) => replica < world.cluster.nodes);
  for (const { replica, afterUs, forUs } of existing) world.later(afterUs, () => void takeDown(world, replica, forUs));
  return effectOf(existing.length > 0);
}

export function cutPowerWhileWriting(world: FaultWorld, action: ActionOf<'power-cut-while-writing'>): ActionEffect {
  const traps = world.traps(action.replica);
  if (traps === null || action.outages.length === 0) return 'nothing';
  traps.set({
    on: 'write',
    target: action.target,
    trigger: () => {
      world.struck(action.kind);
      crashAll(world, action.outages);
    },
  });
  return 'waiting';
}

export function setClock(world: FaultWorld, action: ActionOf<'skew' | 'drift' | 'clock-jump'>): ActionEffect {
  const clock = world.cluster.machines[action.replica]?.clock;
  if (clock === undefined) return 'nothing';
  switch (action.kind) {
    case 'skew':
      clock.setError({ ...clock.wrong, skewUs: action.skewUs });
      break;
    case 'drift':
      clock.setError({ ...clock.wrong, driftPpm: action.driftPpm });
      break;
    case 'clock-jump': {
      const jump = (byUs: number): void => clock.setError({ ...clock.wrong, skewUs: clock.wrong.skewUs + byUs });
      jump(action.byUs);
      world.later(action.forUs, () => jump(-action.byUs));
      break;
    }
  }
  return 'struck';
}
