import {
  type Checksum,
  type ClusterId,
  decodeUtf8,
  encodeUtf8,
  err,
  FixedReader,
  FixedWriter,
  ok,
  type Op,
  type PrepareHeader,
  type Quorums,
  quorumsOf,
  replicasMax,
  type Result,
  type Timestamp,
  type View,
  viewsPerEpoch,
} from '@kimberlite/base';

// Cluster membership (VR Revisited, section 7). A group lasts one epoch, and the last op of the previous epoch names
// it.

/**
 * The lowest view number of an epoch. After epoch 0 no replica enters it: it is the log view of a log that ends with
 * the previous epoch.
 */
export const firstViewOf = (epoch: number): number => epoch * viewsPerEpoch;

export interface Group {
  /** 0 for the founding group. Each change adds one. */
  readonly epoch: number;
  /** In the order in which they become primary. */
  readonly voters: readonly number[];
  /** Ascending. Standbys receive and apply ops, but count in no quorum. */
  readonly standbys: readonly number[];
  /** The lowest accepted incarnation for each possible replica id. */
  readonly incarnations: readonly number[];
  /** The peer address of each replica. If empty, nodes use their configured address for it. */
  readonly addresses: readonly string[];
}

/**
 * A group and the committed op that created it, which ends the previous epoch. The founding group has no `boundary`.
 */
export interface Membership {
  readonly group: Group;
  readonly boundary: PrepareHeader | null;
}

export const addressBytesMax = 255;

export const foundingGroup = (replicaCount: number): Group => ({
  epoch: 0,
  voters: Array.from({ length: replicaCount }, (_, replica) => replica),
  standbys: [],
  incarnations: Array.from({ length: replicasMax }, () => 0),
  addresses: Array.from({ length: replicasMax }, () => ''),
});

export const quorumsOfGroup = ({ voters }: Group): Quorums => quorumsOf(voters.length);

/** Voters and standbys. */
export const membersOf = ({ voters, standbys }: Group): readonly number[] => [...voters, ...standbys];

/**
 * The primary of a view in the group's epoch. Rotation starts at view 0 in epoch 0, and at offset 1 in later epochs.
 */
export function primaryIn({ epoch, voters }: Group, view: number): number {
  const number = view - firstViewOf(epoch);
  const turn = epoch === 0 ? number : Math.max(0, number - 1);
  return voters[turn % voters.length] as number;
}

// Bytes: epoch u32 · voters u8, each u8 · standbys u8, each u8 · six times (incarnation u32, address length u8, UTF-8).

export function encodeGroup(group: Group): Uint8Array {
  const addresses = Array.from({ length: replicasMax }, (_, replica) => encodeUtf8(group.addresses[replica] ?? ''));
  const { voters, standbys, incarnations } = group;
  const textBytes = addresses.reduce((sum, text) => sum + text.length, 0);
  const writer = new FixedWriter(4 + 2 + voters.length + standbys.length + replicasMax * 5 + textBytes);
  writer.u32(group.epoch).u8(voters.length);
  for (const replica of voters) writer.u8(replica);
  writer.u8(standbys.length);
  for (const replica of standbys) writer.u8(replica);
  for (const [replica, address] of addresses.entries()) {
    writer
      .u32(incarnations[replica] ?? 0)
      .u8(address.length)
      .raw(address);
  }
  return writer.bytes;
}

/** Reads a group and advances the reader. Invalid bytes return an error. */
export function readGroup(reader: FixedReader): Result<Group, string> {
  const epoch = reader.u32();
  const voters = readReplicas(reader);
  const standbys = readReplicas(reader);
  if (voters === null || standbys === null || voters.length === 0)
    return err('a group has an invalid size or replica id');
  if (new Set([...voters, ...standbys]).size !== voters.length + standbys.length)
    return err('a replica is named twice');
  const incarnations: number[] = [];
  const addresses: string[] = [];
  for (let replica = 0; replica < replicasMax; replica++) {
    incarnations.push(reader.u32());
    const address = decodeUtf8(reader.raw(reader.u8()));
    if (address === undefined) return err('a peer address is not valid UTF-8');
    addresses.push(address);
  }
  return reader.failed ? err('a group is truncated') : ok({ epoch, voters, standbys, incarnations, addresses });
}

function readReplicas(reader: FixedReader): number[] | null {
  const count = reader.u8();
  if (reader.failed || count > replicasMax) return null;
  const replicas = Array.from({ length: count }, () => reader.u8());
  return replicas.every((replica) => replica < replicasMax) ? replicas : null;
}

/** The size of a prepare header in superblocks and checkpoints. */
export const headerBytes = 16 + 16 + 8 + 8 + 16 + 8 + 4 + 16;

export function writeHeader(writer: FixedWriter, header: PrepareHeader | null): void {
  if (header === null) {
    writer.raw(new Uint8Array(headerBytes));
    return;
  }
  writer.hex128(header.id).hex128(header.cluster).u64(header.op).u64(header.view).hex128(header.parent);
  writer.u64(header.timestamp).u32(header.bodyLengthBytes).hex128(header.bodyChecksum);
}

export function readHeader(reader: FixedReader): PrepareHeader {
  return {
    id: reader.hex128() as Checksum,
    cluster: reader.hex128() as ClusterId,
    op: reader.u64() as Op,
    view: reader.u64() as View,
    parent: reader.hex128() as Checksum,
    timestamp: reader.u64() as Timestamp,
    bodyLengthBytes: reader.u32(),
    bodyChecksum: reader.hex128() as Checksum,
  };
}

// A membership: the group, then the header of the op that made it, all zeros for the founding group.

export function encodeMembership({ group, boundary }: Membership): Uint8Array {
  const bytes = encodeGroup(group);
  const writer = new FixedWriter(bytes.length + headerBytes).raw(bytes);
  writeHeader(writer, boundary);
  return writer.bytes;
}

/** Reads a membership and advances the reader. Invalid bytes return an error. */
export function readMembership(reader: FixedReader): Result<Membership, string> {
  const group = readGroup(reader);
  if (!group.ok) return group;
  const header = readHeader(reader);
  if (reader.failed) return err('a membership is truncated');
  if ((header.op === 0) !== (group.value.epoch === 0)) return err('every epoch except epoch 0 must have a boundary op');
  return ok({ group: group.value, boundary: header.op === 0 ? null : header });
}

export type MemberChange =
  /** Adds a standby. */
  | { readonly type: 'add'; readonly replica: number; readonly address: string }
  /** Makes a caught-up standby a voter. */
  | { readonly type: 'promote'; readonly replica: number }
  | { readonly type: 'remove'; readonly replica: number }
  /** Promotes the standby `by` and removes `replica` in one step, so that the number of voters never drops. */
  | { readonly type: 'replace'; readonly replica: number; readonly by: number };
