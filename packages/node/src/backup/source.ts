import { type CheckpointRef, type Checksum, err, ok, op as toOp, type Result } from '@kimberlite/base';
import type { Host } from '@kimberlite/host';
import type { Log } from '@kimberlite/log';
import { type ReplicaState, trustedState } from '@kimberlite/vsr';
import type { Progress, Refusal } from './protocol.ts';

// What a backup reads from a node. Nothing here changes the replica or keeps a file from being trimmed.

/**
 * The most ops that are read in one batch. Reads share the disk's threads with log writes, so only a few run at once.
 */
const batchOpsMax = 32;
/** A batch ends with the prepare that reaches this size, which bounds the memory of a stream. */
const batchBytesMax = 1_048_576;
/**
 * How far behind the cluster a replica may be while it counts as caught up: three seconds, plus a margin for clock
 * differences.
 */
const stalenessUsMax = 5_000_000;

export interface Source {
  readonly replica: Readonly<ReplicaState<unknown>>;
  readonly log: Log;
  readonly hold: Host<unknown>['archiveHold'];
}

export const refuse = (code: Refusal['code'], reason: string): Refusal => ({ ok: false, code, reason });

/** The replica and its log, if its state is trusted. */
export function trustedSource(host: Host<unknown>): Result<Source, Refusal> {
  const replica = host.inspect();
  const log = host.inspectLog();
  if (host.phase !== 'running' || replica === undefined || log === undefined) {
    return err(refuse('Unavailable', 'it is starting or stopping'));
  }
  return trustedState(replica) === null
    ? err(refuse('Unavailable', 'it is quarantined or loading its state'))
    : ok({ replica, log, hold: host.archiveHold });
}

/** Like `trustedSource`, but the replica must also be up to date. */
export function currentSource(host: Host<unknown>): Result<Source, Refusal> {
  const source = trustedSource(host);
  if (!source.ok) return source;
  const health = host.health();
  if (health?.hasQuorum !== true) return err(refuse('Unavailable', 'it has no contact with a quorum'));
  return health.isCaughtUp ? source : err(refuse('Unavailable', 'it is catching up'));
}

/** The checkpoint that a quorum shares, or null if a backup starts at op 0. */
export function stableCheckpoint({ replica }: Source): Result<CheckpointRef | null, Refusal> {
  const { stable, damaged, trimmed, erasure } = replica.checkpointing;
  const ref = replica.durable.checkpoints.find(({ checksum }) => checksum === stable?.checksum);
  // A checkpoint from before the latest erasure would put erased data into a new backup.
  if ((ref?.header.op ?? 0) < erasure.requested.op) return err(refuse('Unavailable', 'it is completing an erasure'));
  if (ref !== undefined && !damaged.has(ref.checksum)) return ok(ref);
  if (trimmed === 0 && erasure.requested.op === 0) return ok(null);
  return err(refuse('Unavailable', 'it has no intact checkpoint that a quorum shares'));
}

/**
 * Returns a time, in microseconds on the cluster's clock, such that this replica has applied every op that committed
 * before it. Returns 0 if the replica cannot tell.
 */
function completeTo(host: Host<unknown>, { replica }: Source): number {
  const health = host.health();
  const offsetUs = host.status()?.clockOffsetUs ?? null;
  const isCurrent = health !== undefined && health.hasQuorum && health.isCaughtUp && health.lag === 0;
  if (!isCurrent || offsetUs === null) return 0;
  return Math.max(0, Math.floor(replica.clock.realtime - offsetUs - stalenessUsMax));
}

export function progressOf(host: Host<unknown>, source: Source): Omit<Progress, 'firstOp'> {
  const { replica } = source;
  return {
    ok: true,
    op: replica.applied,
    id: replica.execution.appliedId,
    position: replica.machine.position(replica.state),
    stateHash: replica.machine.stateHash(replica.state),
    completeTo: completeTo(host, source),
  };
}

/** Reads one batch of the applied ops from `first` to `last`. It ends before an op that the node does not have. */
export async function readOps(source: Source, first: number, last: number): Promise<readonly Uint8Array[]> {
  const ops = await readUntrimmed(source, first, last);
  if (ops.length > 0 || first > source.replica.checkpointing.trimmed) return ops;
  const wanted = { first, opsMax: Math.min(batchOpsMax, last - first + 1), bytesMax: batchBytesMax };
  return new Promise((resolve) => source.hold.read(wanted, (held) => resolve(held.map(({ bytes }) => bytes))));
}

async function readUntrimmed({ replica, log }: Source, first: number, last: number): Promise<readonly Uint8Array[]> {
  const reads: (Uint8Array | Promise<Uint8Array | undefined>)[] = [];
  for (let op = first, bytes = 0; op <= last && reads.length < batchOpsMax && bytes < batchBytesMax; op++) {
    const inMemory = replica.wal.bodies.get(op)?.bytes;
    const stored = inMemory === undefined ? log.stored(toOp(op)) : null;
    if (inMemory !== undefined) reads.push(inMemory);
    else if (stored === null) break;
    else {
      const id = replica.wal.entries.get(op)?.id ?? stored.id;
      reads.push(new Promise((resolve) => log.read(toOp(op), id, (prepare) => resolve(prepare?.bytes))));
    }
    bytes += inMemory?.length ?? stored?.lengthBytes ?? 0;
  }
  const found = await Promise.all(reads);
  const missing = found.indexOf(undefined);
  return found.slice(0, missing < 0 ? undefined : missing).filter((bytes) => bytes !== undefined);
}

export const whyMissing = ({ replica }: Source, op: number): Refusal =>
  op <= replica.checkpointing.trimmed
    ? refuse('Trimmed', `it has trimmed op ${op}`)
    : refuse('Unavailable', `its copy of op ${op} is missing or damaged`);

/** Reads one piece of a checkpoint. Piece 0 is the manifest, and piece N is part N - 1. */
export const readPiece = ({ log }: Source, ref: CheckpointRef, piece: number): Promise<Uint8Array | null> =>
  new Promise((resolve) =>
    piece === 0 ? log.readManifest(ref, resolve) : log.readCheckpointPart(ref, piece - 1, resolve),
  );

export const readSegment = ({ log }: Source, name: Checksum): Promise<Uint8Array | null> =>
  new Promise((resolve) => log.segments.read(name, resolve));
