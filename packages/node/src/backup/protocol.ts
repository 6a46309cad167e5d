import { z } from 'zod';

// What `kimberlite backup` and `tenant move` exchange with a node's admin port. Each request is a POST with the cluster
// id in `x-kimberlite-action`. A stream that is refused ends with a `refusal` note.

export {
  describeReplacement,
  type Replacement,
  replacement,
  replacementFile,
  timeMs,
} from '../storage/replacement-record.ts';

export const paths = {
  offer: '/backup/offer',
  /** `?checksum=C&from=N` streams the manifest (piece 0) and the parts, from piece N. */
  checkpoint: '/backup/checkpoint',
  /** `?root=R` streams a frame for each name, which is empty if the node lacks the segment. */
  segments: '/backup/segments',
  /** `?after=N` streams the applied ops after N, with `progress` notes. */
  log: '/backup/log',
  /** Takes a `Report` as its parameters. */
  report: '/backup/report',
  /** Lists the archives for which the node holds its log. With `?retire=ID`, it first forgets that one. */
  archives: '/backup/archives',
  /** `?tenant=T` returns what a move checks beforehand. */
  profile: '/backup/profile',
  /** `?tenant=T&cursor=C` streams a leaving tenant's parts after C. With `primary=1`, a backup refuses. */
  tenant: '/backup/tenant',
} as const;

/** The most segments that one request may name. Its body holds the names in hex, without separators. */
export const segmentNamesMax = 2048;

const count = z.number().int().nonnegative();
const checksum = z.string().regex(/^[0-9a-f]{32}$/);

/** Identifies an op and, through the hash chain, the log up to it. */
export const opMark = z.object({ op: count, id: checksum, timestamp: count });
export type OpMark = z.infer<typeof opMark>;

export const checkpointName = z.object({ checksum, contentBytes: count });

/**
 * What a replay needs to know about a cluster. `machine` names a custom state machine, and is null for the built-in
 * one.
 */
export const origin = z.object({
  cluster: checksum,
  machine: z.string().nullable(),
  checkpointInterval: count,
  foundedIn: count,
});
export type Origin = z.infer<typeof origin>;

/** The id of the cluster's first op, which differs after every `format`. Null if it is unknown. */
export const firstOp = checksum.nullable();

/** Where a backup can start: the checkpoint that a quorum shares, or op 0 if the log is complete. */
export const offer = z.object({ origin, firstOp, start: opMark, checkpoint: checkpointName.nullable(), nowMs: count });
export type Offer = z.infer<typeof offer>;

export const refusal = z.object({
  ok: z.literal(false),
  code: z.enum(['Unauthenticated', 'PermissionDenied', 'Unavailable', 'Trimmed', 'WrongCluster', 'InvalidRequest']),
  reason: z.string(),
});
export type Refusal = z.infer<typeof refusal>;

/** The node's state after an op. The stream has sent every op up to it, and all of them are committed. */
export const progress = z.object({
  ok: z.literal(true),
  op: count,
  id: checksum,
  firstOp,
  position: count,
  stateHash: z.string(),
  /** The cluster had committed no later op at this time, in microseconds since 1970. 0 if the node cannot tell. */
  completeTo: count,
});
export type Progress = z.infer<typeof progress>;

export const note = z.discriminatedUnion('ok', [progress, refusal]);

/** What decides whether a node can take over a tenant and its clients. CAs and keys are given by their fingerprints. */
export const profile = z.object({
  authorities: z.array(z.string()),
  /**
   * The CA in `authorities` that issued the node's certificate for clients. Null if that certificate is public or
   * absent.
   */
  root: z.string().nullable(),
  authMode: z.string().nullable(),
  tokenKeys: z.array(z.string()),
  signingKey: z.string().nullable(),
  audience: z.string().nullable(),
  /** A hash of each setting of the identity provider. */
  provider: z.record(z.string(), z.string()).nullable(),
  isPublic: z.boolean(),
  /** Whether the tenant has revoked tokens itself. Absent before release 0.5.0. */
  hasSignOuts: z.boolean().optional(),
  origins: z.array(z.string()),
  budgetFreeBytes: z.number(),
  diskSpareBytes: z.number().nullable(),
  /** The node's clock, or the log's time if that is later. */
  nowMs: count,
});
export type Profile = z.infer<typeof profile>;

/** The header of one chunk of data of a tenant that is moving to another cluster, as the kernel returns it. */
export const partHead = z.object({
  cursor: z.string(),
  isCurrent: z.boolean(),
  isBuilding: z.boolean(),
  digest: z.string().nullable(),
  copiedRows: count,
  totalRows: count,
  pendingChanges: count,
});
export type PartHead = z.infer<typeof partHead>;

/**
 * An archive's location is truncated to this length. That is harmless, because it only names the archive in messages.
 */
export const locationLengthMax = 256;
/**
 * Identifies an archive. The id is stored in the archive itself, so it stays the same when an archiver on another host
 * takes over.
 */
export const archiveName = z.object({ id: z.string().regex(/^[\da-f]{16}$/), location: z.string() });
export type ArchiveName = z.infer<typeof archiveName>;
export const archiveList = z.object({ archives: z.array(archiveName) });

/**
 * What `kimberlite backup` reports to a node about its progress. It gives ages instead of timestamps, so that the two
 * machines' clocks need not agree.
 */
export interface Report extends Partial<ArchiveName> {
  /**
   * The last op that the archive has stored, sent together with the archive's name. The node holds its log after that
   * op.
   */
  readonly op?: number;
  /** 1 if the archiver is ending. */
  readonly stopped?: number;
  readonly backupAgeMs?: number;
  readonly archiveAgeMs?: number;
  /** Gaps that have not been reported to this node. */
  readonly gaps?: number;
  /**
   * The archiver's own name, sent together with `location`. Nodes before release 0.6.0 ignore this field and those
   * below.
   */
  readonly archiver?: string;
  /** 1 if the archiver is a standby that waits to take over. */
  readonly standby?: number;
  /** What keeps the archiver from doing a part of its work. */
  readonly problem?: string | undefined;
  /** The path of a backup on the archiver's host that holds ops which never reached a store. */
  readonly unsent?: string | undefined;
  /**
   * Set if several archivers take turns. `store` is the id of the stored backup, and `generation` numbers this
   * archiver's claim to it.
   */
  readonly store?: string;
  readonly generation?: number;
  readonly uploadEveryMs?: number;
  /** The time until the scheduled verification is overdue. */
  readonly verifyWithinMs?: number;
  readonly verifiedAgeMs?: number;
  /** The damage that the scheduled verification found. */
  readonly damage?: string | undefined;
  /** The measurements of a restore drill that has just passed. */
  readonly recoveryMs?: number;
  readonly lossMs?: number;
  /**
   * The `Replacement` that the bucket has for `location`. `replacedBy` is empty if it has none, and absent if the
   * archiver does not know. Nodes before release 0.7.0 ignore both fields.
   */
  readonly replacedBy?: string;
  readonly replacedAtMs?: number;
}

/** A longer `problem` or `damage` is cut. */
export const problemLengthMax = 512;
/**
 * The node's answer to a `Report`. `isDisplaced` means that a newer archiver has taken over the store, so the node has
 * ignored the report.
 */
export const reportAnswer = z.object({ isDisplaced: z.boolean().optional() });

/** A stream is a sequence of frames: kind u8 · length u32, little-endian · payload. A note is JSON. */
export const frameKinds = { data: 1, note: 2 } as const;
export const frameHeadBytes = 5;

export function frameHead(kind: keyof typeof frameKinds, lengthBytes: number): Uint8Array {
  const head = Buffer.alloc(frameHeadBytes, frameKinds[kind]);
  head.writeUInt32LE(lengthBytes, 1);
  return head;
}
