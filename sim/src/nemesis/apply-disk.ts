import { isSimulatedDiskError, noFaults, type SimDisk } from '../environment/disk.ts';
import type { ActionOf } from './action.ts';
import { everyBit, headerRecordBytes, type KeptRecord, superblockCopyBytes } from './damage-budget.ts';
import { type ActionEffect, type FaultWorld, takeDown } from './world.ts';

/** The most crashes of one machine that may be armed at once, each waiting for a certain disk call. */
export const outagesMax = 3;
/**
 * The delay from the disk call that triggers a power loss to the loss itself. It is shorter than any disk latency, so
 * the call is still in progress.
 */
const trapDelayUs = 1;
/** The delay before restarting a process that exited on a read error. */
const rebootUs = 150_000;
/** A process must exit within this time of a failed write or sync. */
const stopWithinUs = 1_000_000;

export function loseUnsynced(
  world: FaultWorld,
  action: ActionOf<'torn-write' | 'lost-writes' | 'lost-names'>,
): ActionEffect {
  const { kind, replica, forUs } = action;
  const traps = world.traps(replica);
  if (traps === null || traps.outagesAhead >= outagesMax) return 'nothing';
  const keeps = kind === 'torn-write' ? 'some' : 'nothing';
  const trigger = (): void =>
    world.later(trapDelayUs, () => {
      if (takeDown(world, replica, forUs, keeps)) world.struck(kind);
    });
  if (action.kind === 'lost-names') traps.set({ on: 'names', trigger });
  else traps.set({ on: action.kind === 'torn-write' ? 'write' : 'sync', target: action.target, trigger });
  return 'waiting';
}

/** Allows the process to exit on disk errors, and restarts it each time. Returns a function that ends this. */
function excuseStops({ cluster, excuses, later }: FaultWorld, replica: number, forUs: number): () => void {
  const excuse = (error: Error): boolean => {
    if (!isSimulatedDiskError(error)) return false;
    later(forUs, () => cluster.boot(replica));
    return true;
  };
  const all = excuses(replica);
  all.add(excuse);
  return () => all.delete(excuse);
}

/** Fails the next sync or write. The process must exit, because a retried sync can succeed without saving the data. */
export function failCall(
  world: FaultWorld,
  { kind, replica, forUs }: ActionOf<'failed-sync' | 'failed-write'>,
): ActionEffect {
  const machine = world.cluster.machines[replica];
  const traps = world.traps(replica);
  if (machine === undefined || traps === null) return 'nothing';
  const { faults } = machine.storage;
  const chance = kind === 'failed-sync' ? 'syncErrorChance' : 'writeErrorChance';
  faults[chance] = 1;
  const cancel = excuseStops(world, replica, forUs);
  const trigger = (): void => {
    faults[chance] = 0;
    world.struck(kind);
    const { incarnation } = machine;
    world.later(stopWithinUs, () => {
      cancel();
      if (machine.incarnation !== incarnation || machine.power !== 'on') return;
      world.cluster.fail('fatal', `replica ${replica} keeps running after a ${kind}`);
    });
  };
  traps.set({ on: 'failure', call: kind === 'failed-sync' ? 'sync' : 'write', trigger });
  return 'waiting';
}

/**
 * Fills the replica's disk for a while, which must not stop the process. On even-numbered replicas the limit is a
 * quota, which `free` does not report.
 */
export function fillDisk(world: FaultWorld, { kind, replica, forUs }: ActionOf<'full-disk'>): ActionEffect {
  const storage = world.cluster.machines[replica]?.storage;
  const traps = world.traps(replica);
  if (storage === undefined || traps === null) return 'nothing';
  storage.faults.capacityBytes = storage.usedBytes();
  storage.faults.capacityUntold = replica % 2 === 0;
  // Watch appends as well as creates for the first failure, because creating an empty file still succeeds.
  const cancels = (['create', 'append'] as const).map((call) =>
    traps.set({ on: 'failure', call, trigger: () => strike() }),
  );
  const strike = (): void => {
    for (const call of cancels) call();
    world.struck(kind);
  };
  world.later(forUs, () => {
    storage.faults.capacityBytes = noFaults.capacityBytes;
  });
  return 'waiting';
}

export function slowDisk(
  { cluster, later }: FaultWorld,
  { replica, factor, forUs }: ActionOf<'slow-disk'>,
): ActionEffect {
  const faults = cluster.machines[replica]?.storage.faults;
  if (faults === undefined) return 'nothing';
  const set = (by: number): void => {
    const slower = ([low, high]: readonly [number, number]): [number, number] => [low * by, high * by];
    faults.latencyUs = slower(noFaults.latencyUs);
    faults.syncLatencyUs = slower(noFaults.syncLatencyUs);
  };
  set(factor);
  later(forUs, () => set(1));
  return 'struck';
}

const garbage = (sizeBytes: number): Uint8Array => new Uint8Array(sizeBytes).fill(0xa5);

/** Overwrites a prepare and its header record, so that recovery cannot tell whether the slot ever held an op. */
export function destroyRecord(storage: SimDisk, { file, offset, sizeBytes, headerAt }: KeptRecord): void {
  storage.replaceBytes(file, offset, garbage(sizeBytes));
  storage.replaceBytes(headerAt.file, headerAt.offset, garbage(headerRecordBytes));
}

type Damaging = 'rot' | 'rot-header' | 'rot-superblock' | 'rot-file-header' | 'rot-checkpoint' | 'bad-sector';

/** Damages stored bytes if the budget allows it. Check again here: a shrunk run may store other data at this offset. */
export function damage({ cluster, budget }: FaultWorld, action: ActionOf<Damaging>): ActionEffect {
  const { replica, file, offset } = action;
  const storage = cluster.machines[replica]?.storage;
  if (storage === undefined || !budget.allows(action)) return 'nothing';
  if (action.kind === 'bad-sector') storage.breakSector(file, offset);
  else if (action.bit < everyBit) storage.flipBit(file, offset, action.bit);
  else if (!budget.isWeak(replica)) return 'nothing';
  else storage.replaceBytes(file, offset - (offset % headerRecordBytes), garbage(headerRecordBytes));
  return 'struck';
}

export function failReads(world: FaultWorld, { kind, replica, rate, forUs }: ActionOf<'read-errors'>): ActionEffect {
  const storage = world.cluster.machines[replica]?.storage;
  const traps = world.traps(replica);
  if (storage === undefined || traps === null || !(world.budget.exceeded || world.budget.isWeak(replica)))
    return 'nothing';
  storage.faults.readErrorChance = rate;
  traps.mayFailToRead = (file, offset, sizeBytes) => world.budget.mayBeUnreadable(replica, file, offset, sizeBytes);
  traps.set({ on: 'failure', call: 'read', trigger: () => world.struck(kind) });
  const cancel = excuseStops(world, replica, rebootUs);
  world.later(forUs, () => {
    storage.faults.readErrorChance = 0;
    // Excuse exits a little longer, because the process may still exit over a read that has just failed.
    world.later(rebootUs, cancel);
  });
  return 'waiting';
}

/** Zeroes a prepare or header record, as if its acknowledged write had been lost. */
export function loseWrite({ cluster, budget }: FaultWorld, action: ActionOf<'lost-write'>): ActionEffect {
  const { replica, op, target } = action;
  const storage = cluster.machines[replica]?.storage;
  const record = budget.recordOf(replica, op);
  if (storage === undefined || record === null || !budget.allowsLoss(replica, op, target)) return 'nothing';
  const { file, offset } = target === 'segment' ? record : record.headerAt;
  storage.replaceBytes(file, offset, new Uint8Array(target === 'segment' ? record.sizeBytes : headerRecordBytes));
  return 'struck';
}

export function misdirectWrite(world: FaultWorld, action: ActionOf<'misdirected-write'>): ActionEffect {
  const { replica, op, toOp, target } = action;
  const { budget } = world;
  const storage = world.cluster.machines[replica]?.storage;
  const from = budget.recordOf(replica, op);
  const to = budget.recordOf(replica, toOp);
  if (storage === undefined || from === null || to === null || op === toOp) return 'nothing';
  if (!budget.allowsLoss(replica, toOp, target) || !budget.allowsLoss(replica, op, target)) return 'nothing';
  const [source, destination] = target === 'segment' ? [from, to] : [from.headerAt, to.headerAt];
  const sizeBytes = target === 'segment' ? Math.min(from.sizeBytes, to.sizeBytes) : headerRecordBytes;
  const bytes = storage.bytesAt(source.file, source.offset, sizeBytes);
  if (bytes === undefined) return 'nothing';
  loseWrite(world, { kind: 'lost-write', atUs: action.atUs, replica, op, target });
  storage.replaceBytes(destination.file, destination.offset, bytes);
  return 'struck';
}

/**
 * Loses or misdirects a write only while four equal copies exist, so the superblock survives. The write is that of the
 * first copy, and a misdirected one lands on the second. The damage thus stays in the half that the next update writes
 * first, which may be torn anyway.
 */
export function loseSuperblockWrite(
  { budget, traps, struck }: FaultWorld,
  { kind, replica, fate }: ActionOf<'superblock-astray'>,
): ActionEffect {
  const disk = traps(replica);
  if (disk === null || !budget.isWeak(replica) || disk.hasFateFor('superblock')) return 'nothing';
  const astray = fate === 'lost' ? fate : { landsAt: superblockCopyBytes };
  disk.set({
    on: 'fate',
    target: 'superblock',
    fate: () => (budget.hasFourCopies(replica) ? astray : 'kept'),
    trigger: () => struck(kind),
  });
  return 'waiting';
}
