import { type Checksum, crc32 } from '@kimberlite/base';
import { fileName, inspectOp, inspectSuperblock, listLog, type OpInspection } from '@kimberlite/log';
import type { Group } from '@kimberlite/vsr';
import type { Cluster } from '../environment/cluster.ts';
import { isCheckpoint } from './kinds.ts';
import { peekDisk } from './peek-disk.ts';

/** Proposed damage. `op` is the op whose prepare or header record is at that offset. */
export interface Damage {
  readonly replica: number;
  readonly file: string;
  readonly offset: number;
  readonly op?: number;
}

/** Where a replica keeps an op. */
export interface KeptRecord {
  readonly op: number;
  readonly id: string;
  /** `file`, `offset` and `sizeBytes` locate the prepare. */
  readonly file: string;
  readonly offset: number;
  readonly sizeBytes: number;
  readonly headerAt: { readonly file: string; readonly offset: number };
  /** Whether the prepare is undamaged and synced. */
  readonly isIntact: boolean;
}

/** The first block of every log file holds only redundant information, and is rewritten if damaged. */
const fileHeaderBytes = 4096;
const blockBytes = 4096;
const isZero = (bytes: Uint8Array): boolean => bytes.every((byte) => byte === 0);
export const headerRecordBytes = 256;
/** A `bit` value that overwrites the entire header record, leaving no sign of whether the slot was used. */
export const everyBit = 8;
export const superblockCopyBytes = 16_384;
const frameBytes = 64;

/**
 * Limits disk damage to what the protocol tolerates. The protocol needs one copy of each op on a replica that survives,
 * and a quorum of replicas that know where their logs end.
 *
 * A fixed minority, the weak replicas, may therefore be damaged in any detectable way. On other replicas a prepare may
 * be damaged only if another non-weak replica has it intact. Their header records distinguish corruption from a torn
 * write, so only unused slots may be damaged.
 *
 * During a membership change, a copy counts only if its replica votes in both the old and the new group, until the new
 * group commits an op. No change may leave more than a minority of the voters weak.
 *
 * No replica may lose both the prepare and the header record of an op undetectably. It would then nack an op that it
 * had acknowledged, which no protocol of this kind survives.
 */
export class DamageBudget {
  /** Set permanently once a run chooses to exceed these limits. */
  exceeded = false;
  private readonly cluster: Cluster;
  private readonly weak: readonly number[];

  constructor(cluster: Cluster, weak: readonly number[]) {
    this.cluster = cluster;
    this.weak = weak;
  }

  isWeak(replica: number): boolean {
    return this.weak.includes(replica);
  }

  /** Whether the replica's machine may be lost with all of its data. */
  mayLoseMachine(replica: number): boolean {
    // Allow no loss during a membership change, because a new member may still need data that only this replica and the
    // leaving ones have.
    return this.isWeak(replica) && this.groups().length === 1;
  }

  /**
   * Whether the group keeps a quorum even if all of its weak voters, whose disks may take any detectable damage, fail.
   */
  toleratesWeakVoters({ voters }: Pick<Group, 'voters'>): boolean {
    const weak = voters.filter((replica) => this.isWeak(replica)).length;
    return this.exceeded || weak <= Math.ceil(voters.length / 2) - 1;
  }

  /**
   * The groups that must stay intact: the newest, and its predecessor until the newest has committed an op. Until then
   * only the predecessor may hold every acknowledged op.
   */
  private groups(): readonly Group[] {
    const { states, group, groups } = this.cluster;
    const settled = states.some(
      (state) => state.group.epoch === group.epoch && (state.boundary === null || state.commit > state.boundary.op),
    );
    const before = groups[group.epoch - 1];
    return settled || before === undefined ? [group] : [group, before];
  }

  /** Whether the replica votes in every group that must stay intact. */
  private isLastingVoter(replica: number): boolean {
    return this.groups().every(({ voters }) => voters.includes(replica));
  }

  /** Reads an op from the replica's disk with the log's own code. Null if there is no such disk or superblock. */
  inspect(replica: number, op: number): OpInspection | null {
    const storage = this.cluster.machines[replica]?.storage;
    if (storage === undefined) return null;
    let found: OpInspection | null = null;
    inspectOp({ disk: peekDisk(storage), hasher: this.cluster.hasher, crc32 }, op, (result) => {
      if (result.ok) found = result.value;
    });
    return found;
  }

  allows(damage: Damage): boolean {
    const { replica, file, offset } = damage;
    const storage = this.cluster.machines[replica]?.storage;
    if (storage === undefined || offset >= storage.sizeOf(file)) return false;
    if (file === 'superblock') return this.exceeded || this.hasFourCopies(replica);
    // Damage a checkpoint only on a weak replica, one of the minority whose data is expendable. No other copy of a
    // checkpoint is known to be intact.
    if (isCheckpoint(file)) return this.exceeded || this.isWeak(replica);
    if (offset < fileHeaderBytes) return true;
    if (file.startsWith('headers')) {
      // Allow damage to an unused slot on any replica, because recovery still recognises it as unused with one bit
      // flipped.
      const slot = storage.bytesAt(file, offset - (offset % headerRecordBytes), headerRecordBytes);
      return this.exceeded || this.isWeak(replica) || (slot !== undefined && isZero(slot));
    }
    const record = this.recordOf(replica, damage.op ?? 0);
    if (record === null || file !== record.file) return false;
    return offset >= record.offset && offset < record.offset + record.sizeBytes && this.mayLoseRecord(replica, record);
  }

  /** Whether the op's entire prepare or header record may be lost or overwritten on this replica. */
  allowsLoss(replica: number, op: number, target: 'segment' | 'headers'): boolean {
    const record = this.recordOf(replica, op);
    if (record === null || !this.mayLoseRecord(replica, record)) return false;
    // A header record may be lost only if its prepare is intact. Without the record, a damaged prepare would look like
    // a torn write.
    return target === 'segment' || (this.isWeak(replica) && record.isIntact);
  }

  /**
   * Returns a test for whether a segment may be lost from this pack. Checkpoints share segments, so an older one is no
   * substitute: another voter that stays in the group must have a copy. A sole voter must have a copy in another pack.
   */
  dispensableIn(replica: number, file: string): (name: Checksum) => boolean {
    if (this.exceeded || this.isWeak(replica)) return () => true;
    const { voters } = this.cluster.group;
    const copies = voters
      .filter(
        (other) => (other !== replica || voters.length === 1) && !this.isWeak(other) && this.isLastingVoter(other),
      )
      .map((other) => this.cluster.packsOf(other).durableNames(other === replica ? file : undefined));
    return (name) => copies.some((names) => names.has(name));
  }

  /** Whether all four superblock copies are intact, equal and synced. Only then may one of them be damaged. */
  hasFourCopies(replica: number): boolean {
    const storage = this.cluster.machines[replica]?.storage;
    if (storage === undefined || !storage.isSynced('superblock', 0, storage.sizeOf('superblock'))) return false;
    let equal = false;
    inspectSuperblock({ disk: peekDisk(storage), hasher: this.cluster.hasher, crc32 }, (result) => {
      if (!result.ok) return;
      const sequences = result.value.copies.map((copy) => (copy.state === 'intact' ? copy.superblock.sequence : -1));
      equal = sequences.every((sequence) => sequence >= 0 && sequence === sequences[0]);
    });
    return equal;
  }

  /**
   * Locates a prepare whose header record is durable. Before that, damage is indistinguishable from a torn write, so
   * the fault model excludes that window of a few milliseconds. Also null for a trimmed op, because a headers file may
   * outlive the segments that its first records point to.
   */
  recordOf(replica: number, op: number): KeptRecord | null {
    const found = op < 1 ? null : this.inspect(replica, op);
    const storage = this.cluster.machines[replica]?.storage;
    if (found === null || storage === undefined || found.header.state !== 'header') return null;
    if (!storage.isSynced(found.file, found.offset, headerRecordBytes)) return null;
    const { place, header } = found.header;
    const file = fileName('segment', place.segment);
    const sizeBytes = frameBytes + place.lengthBytes;
    if (storage.sizeOf(file) < place.offset + sizeBytes) return null;
    const isIntact = found.prepare?.header.id === header.id && storage.isSynced(file, place.offset, sizeBytes);
    const headerAt = { file: found.file, offset: found.offset };
    return { op, id: header.id, file, offset: place.offset, sizeBytes, headerAt, isIntact };
  }

  /**
   * Whether a read may fail here, which requires that the failure looks like damage. An unreadable one-block prepare
   * whose header record was lost in a crash would look like a torn write, and be discarded.
   */
  mayBeUnreadable(replica: number, file: string, offset: number, sizeBytes: number): boolean {
    const storage = this.cluster.machines[replica]?.storage;
    // A read of several blocks may always fail, because the log then reads each block separately.
    if (storage === undefined || !file.startsWith('segment') || sizeBytes > blockBytes) return true;
    const bytes = storage.bytesAt(file, offset, sizeBytes);
    if (bytes === undefined || isZero(bytes)) return true;
    let known = false;
    listLog(
      { disk: peekDisk(storage), hasher: this.cluster.hasher, crc32 },
      (_, record) => {
        if (record.state !== 'header' || fileName('segment', record.place.segment) !== file) return;
        const endsAt = record.place.offset + frameBytes + record.place.lengthBytes;
        known ||= offset >= record.place.offset && offset < endsAt;
      },
      () => {},
    );
    return known;
  }

  private mayLoseRecord(replica: number, { op, id }: KeptRecord): boolean {
    if (this.exceeded || this.isWeak(replica)) return true;
    return this.cluster.machines.some((_, other) => {
      if (other === replica || this.isWeak(other) || !this.isLastingVoter(other)) return false;
      const record = this.recordOf(other, op);
      return record !== null && record.id === id && record.isIntact;
    });
  }
}
