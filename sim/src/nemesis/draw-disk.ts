import { type RandomState, randomChance, randomInt, randomPick } from '@kimberlite/base';
import type { Cluster } from '../environment/cluster.ts';
import { shuffled } from '../random.ts';
import type { FaultAction } from './action.ts';
import { type DamageBudget, everyBit, headerRecordBytes, superblockCopyBytes } from './damage-budget.ts';
import { isCheckpoint } from './kinds.ts';

export type DamageKind = 'rot' | 'rot-header' | 'rot-superblock' | 'rot-file-header' | 'rot-checkpoint' | 'bad-sector';

const fileHeaderBytes = 4096;
/** The non-zero part of a superblock copy. */
const superblockUsedBytes = 1024;
/** How many locations to try before giving up on finding one that the budget allows. */
const attemptsMax = 6;
/** Damage favours this many ops at the end of the log, because the next view change depends on them. */
const recentOps = 8;

export interface DamageDraw {
  readonly cluster: Cluster;
  readonly budget: DamageBudget;
  readonly random: RandomState;
  readonly atUs: number;
}

/** Draws damage of this kind that the budget allows now. Null if none was found. */
export function drawDamage(draw: DamageDraw, kind: DamageKind): FaultAction | null {
  const { cluster, random } = draw;
  const replicas = shuffled(
    random,
    cluster.machines.map((_, index) => index),
  );
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const replica = replicas[attempt % replicas.length] ?? 0;
    const action = placeOn(draw, kind, replica);
    if (action !== null && 'file' in action && draw.budget.allows(action)) return action;
  }
  return null;
}

function placeOn(draw: DamageDraw, kind: DamageKind, replica: number): FaultAction | null {
  const { random, atUs } = draw;
  const bit = randomInt(random, 0, 7);
  switch (kind) {
    case 'rot':
    case 'bad-sector': {
      const spot = prepareSpot(draw, replica);
      if (spot === null) return null;
      return kind === 'rot' ? { kind, atUs, ...spot, bit } : { kind, atUs, ...spot };
    }
    case 'rot-header': {
      // Sometimes aim past the end of the log, because most slots of a headers file are unused.
      const aheadBy = randomChance(random, 0.4) ? randomInt(random, 1, 10 * recentOps) : 0;
      const op = drawOp(draw, replica) + aheadBy;
      const found = draw.budget.inspect(replica, op);
      if (found === null) return null;
      const offset = found.offset + randomInt(random, 0, headerRecordBytes - 1);
      const isAll = aheadBy > 0 && draw.budget.isWeak(replica) && randomChance(random, 0.5);
      return { kind, atUs, op, replica, file: found.file, offset, bit: isAll ? everyBit : bit };
    }
    case 'rot-superblock': {
      const copy = randomInt(random, 0, 3);
      const offset = copy * superblockCopyBytes + randomInt(random, 0, superblockUsedBytes - 1);
      return { kind, atUs, replica, file: 'superblock', offset, bit };
    }
    case 'rot-file-header': {
      const files = draw.cluster.machines[replica]?.storage.fileNames() ?? [];
      const numbered = files.filter((file) => file.endsWith('.wal') && !file.startsWith('unfinished'));
      if (numbered.length === 0) return null;
      const file = randomPick(random, numbered);
      return { kind, atUs, replica, file, offset: randomInt(random, 0, fileHeaderBytes - 1), bit };
    }
    case 'rot-checkpoint': {
      const storage = draw.cluster.machines[replica]?.storage;
      // A crash may have left a checkpoint file empty.
      const files = storage?.fileNames().filter((file) => isCheckpoint(file) && storage.sizeOf(file) > 0) ?? [];
      if (storage === undefined || files.length === 0) return null;
      const file = randomPick(random, files);
      return { kind, atUs, replica, file, offset: randomInt(random, 0, storage.sizeOf(file) - 1), bit };
    }
  }
}

/** Draws an op, often a recent one. For a running replica, the op is within that replica's log. */
export function drawOp({ cluster, random }: DamageDraw, replica?: number): number {
  const own = replica === undefined ? undefined : cluster.state(replica);
  const known = own?.head ?? Math.max(cluster.progress.counts.commits, ...cluster.states.map((state) => state.head));
  const head = Math.max(1, known);
  const low = Math.min(head, 1 + (own?.checkpointing.trimmed ?? 0));
  return randomChance(random, 0.5)
    ? Math.max(low, head - randomInt(random, 0, recentOps))
    : randomInt(random, low, head);
}

/** Draws a byte of an op's frame or prepare on the replica's disk. */
export function prepareSpot(
  draw: DamageDraw,
  replica: number,
  op: number = drawOp(draw, replica),
): { readonly replica: number; readonly op: number; readonly file: string; readonly offset: number } | null {
  const record = draw.budget.recordOf(replica, op);
  if (record === null) return null;
  return { replica, op, file: record.file, offset: record.offset + randomInt(draw.random, 0, record.sizeBytes - 1) };
}

/**
 * Draws more damage than the protocol tolerates: the same prepares on every disk, or every superblock copy of some
 * replicas. The cluster may then stop permanently, but must not continue as if nothing were missing.
 */
export function drawExcess(draw: DamageDraw): readonly FaultAction[] {
  const { cluster, random, atUs } = draw;
  const everyone = cluster.machines.map((_, index) => index);
  const actions: FaultAction[] = [{ kind: 'exceed', atUs }];
  if (randomChance(random, 0.7)) {
    const ops = Array.from({ length: randomInt(random, 1, 3) }, () => drawOp(draw));
    for (const replica of everyone) {
      for (const op of ops) {
        const spot = prepareSpot(draw, replica, op);
        if (spot !== null) actions.push({ kind: 'rot', atUs, ...spot, bit: randomInt(random, 0, 7) });
      }
    }
  } else {
    for (const replica of everyone.slice(0, randomInt(random, 1, everyone.length))) {
      for (let copy = 0; copy < 4; copy++) {
        const offset = copy * superblockCopyBytes + randomInt(random, 0, 127);
        actions.push({
          kind: 'rot-superblock',
          atUs,
          replica,
          file: 'superblock',
          offset,
          bit: randomInt(random, 0, 7),
        });
      }
    }
  }
  const outages = everyone.map((replica) => ({ replica, afterUs: 0, forUs: randomInt(random, 1_000, 200_000) }));
  return [...actions, { kind: 'crash-all', atUs, outages }];
}
