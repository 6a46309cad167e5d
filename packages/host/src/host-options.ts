import type { Checksum, ClusterId, Crc32, Hasher, ReplicaId, Result } from '@kimberlite/base';
import type { Effect, StateMachine, SessionLimits, Timing } from '@kimberlite/vsr';
import type { ChangeFeed, Codec, HeapModel, MemberAddress } from '@kimberlite/wire';
import type { Ports } from './ports.ts';
import type { DamageStatus } from './monitors/scrub-schedule.ts';

export interface HostOptions<State> {
  readonly cluster: ClusterId;
  readonly replica: ReplicaId;
  /** With how many the cluster was founded; what the directory knows of later changes goes before it. */
  readonly replicaCount: number;
  readonly hasher: Hasher;
  readonly crc32: Crc32;
  readonly codec: Codec;
  readonly stateMachine: StateMachine<State> &
    Admission &
    ChangeFeed<State> & { readonly heapModel?: HeapModel<State> };
  /** Seeds the replica's jitter. Must differ between replicas (pitfall 30). */
  readonly seed: number;
  /** 128 bits drawn anew at every boot, as hex. */
  readonly nonce: string;
  readonly timing?: Partial<Timing>;
  /** For simulations, which need a session table that they can fill. Must be equal on all replicas. */
  readonly sessionLimits?: SessionLimits;
  /** The disk is read through once in that time, to find damage. Left out: a day. */
  readonly scrubSeconds?: number;
  /** Bytes of answers that a client may have waiting; it is told to ask for more of them later. Left out: 16 MiB. */
  readonly answerBytesMax?: number;
  readonly ports: Ports;
  /** Where the members can be reached, as far as the shell has learnt. */
  readonly members: () => readonly MemberAddress[];
  /** Whether the connection to each other member is open. Without it, only timeouts reveal a lost member. */
  readonly connections?: () => ReadonlyMap<number, boolean>;
  /** The parts of the status row that only the shell knows. */
  readonly describe: () => ShellStatus;
}

/** Says whether a request's body may enter the log; `checksum` is the body's, verified. */
export interface Admission {
  readonly admit: (body: Uint8Array, checksum: Checksum) => Result<void, { readonly message: string }>;
}

/** What the shell adds to a replica's status. */
export interface ShellStatus {
  readonly endpoint: string | null;
  readonly adminUrl: string | null;
  readonly dataDir: string;
  readonly pid: number;
  readonly version: string;
}

/** What the log says of its disk. */
export interface DiskStatus extends DamageStatus {
  readonly diskUsedBytes: number;
  /** little: the next file of the log cannot be made. none: writes wait for it. */
  readonly diskRoom: 'enough' | 'little' | 'none';
}

export type Replaced = Extract<Effect, { readonly type: 'member-replaced' }>['result'];

export type MembersChanged = Extract<Effect, { readonly type: 'members-changed' }>['result'];

export type HostPhase = 'new' | 'opening' | 'running' | 'stopping' | 'stopped' | 'failed';
