import { formatView, encodeUtf8, replicasMax } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import { nodeHasher } from '@kimberlite/node-base/checksums';
import { z } from 'zod';
import { SavedFile } from '../platform/saved-file.ts';

/** A peer's last reported incarnation, and the highest view that it was in. */
export interface PeerRecord {
  readonly incarnation: number;
  readonly view: number;
  readonly firstOp?: string | undefined;
}

const natural = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);
const known = z.array(z.strictObject({ incarnation: natural, view: natural }).nullable()).max(replicasMax);
/** The file has a checksum, because a corrupted, higher view would lock out a healthy replica. */
const stored = z.strictObject({
  checksum: z.string(),
  replicas: known,
  founded: natural.optional(),
  began: z.string().optional(),
  firstOp: z.string().optional(),
});

interface PeerHistory {
  readonly replicas: readonly (PeerRecord | null)[];
  /** The number of replicas with which the cluster was created. Absent in older files. */
  readonly founded?: number | undefined;
  readonly began?: string | undefined;
  readonly firstOp?: string | undefined;
}

const emptyHistory: PeerHistory = { replicas: [] };

const checksumOf = ({ replicas, founded, began, firstOp }: PeerHistory): string => {
  const isOld = [founded, began, firstOp].every((value) => value === undefined);
  return nodeHasher(encodeUtf8(JSON.stringify(isOld ? replicas : { replicas, founded, began, firstOp })));
};

function contradiction(before: PeerRecord | null, { incarnation, view }: PeerRecord): string | null {
  if (before === null || incarnation > before.incarnation) return null;
  if (incarnation < before.incarnation) {
    return 'another machine has replaced this replica; keep it stopped, or empty its data directory and run `kimberlite recover`';
  }
  if (view >= before.view) return null;
  // Must fit a 123-byte close reason.
  return `data directory is new or stale (${formatView(view)}, was ${formatView(before.view)}); empty it and run \`kimberlite recover\``;
}

/**
 * Detects a peer whose data directory was wiped or rolled back, from each peer's last known incarnation and view. A
 * replica's view never decreases, so one that reports a lower view than before has lost data, and must not rejoin under
 * the same incarnation. This history is saved in the data directory, so that it survives a stop of all nodes. It starts
 * empty if that file is missing or damaged.
 */
export class WipedPeerCheck {
  private readonly file: SavedFile;
  private readonly known: (PeerRecord | null)[];
  /**
   * The size of the original group. It comes from the configuration until a matching peer has connected, and from the
   * saved history afterwards.
   */
  readonly founded: number;
  private isFounded: boolean;
  private began: string | undefined;
  /** The id of the first committed op. It distinguishes clusters that share a clusterId. */
  private firstOp: string | undefined;

  constructor(directory: string | null, logger: Logger, replicaCount: number) {
    const contents = () => this.contents();
    this.file = new SavedFile({ directory, name: 'peers.json', what: 'the peer history', contents, logger });
    const { replicas, founded, began, firstOp } = parse(this.file.read());
    this.began = began;
    this.firstOp = firstOp;
    this.known = [...replicas];
    this.founded = founded ?? replicaCount;
    this.isFounded = founded !== undefined;
  }

  /** Fixes the size of the original group. Call it when the first peer connects, or at once on a single node. */
  found(): void {
    if (this.isFounded) return;
    this.isFounded = true;
    this.file.save();
  }

  /** Whether this node has ever accepted a peer, or was started as a single node. */
  hasConnected(): boolean {
    return this.isFounded;
  }

  /** The cluster's origin as far as it is known, for the handshake. */
  origin(): { readonly began?: string; readonly firstOp?: string } {
    const { began, firstOp } = this;
    return { ...(began === undefined ? {} : { began }), ...(firstOp === undefined ? {} : { firstOp }) };
  }

  /** Records what the directory held at its first start. */
  begin(began: string): void {
    if (this.began !== undefined) return;
    this.began = began;
    this.file.save();
  }

  /** Records the first op's id, unless it is already known. `find` returns null if it cannot supply it. */
  noteFirstOp(find: () => string | null): void {
    if (this.firstOp !== undefined) return;
    const id = find();
    if (id === null) return;
    this.firstOp = id;
    this.file.save();
  }

  /** Why a replica that reports this record must be refused, or null. */
  problem(replica: number, reported: PeerRecord): string | null {
    return contradiction(this.known[replica] ?? null, reported);
  }

  /** Returns a `problem` that judges by the history as it is now, and ignores what is recorded later. */
  snapshot(): WipedPeerCheck['problem'] {
    const known = [...this.known];
    return (replica, reported) => contradiction(known[replica] ?? null, reported);
  }

  record(replica: number, { incarnation, view, firstOp }: PeerRecord): void {
    // A new node takes the id of the cluster's first op from its first peer, because that op may have been trimmed
    // before it joined.
    if (!this.isFounded && firstOp !== undefined) this.noteFirstOp(() => firstOp);
    this.found();
    const before = this.known[replica] ?? null;
    if (
      before !== null &&
      (incarnation < before.incarnation || (incarnation === before.incarnation && view <= before.view))
    ) {
      return;
    }
    this.known[replica] = { incarnation, view };
    this.file.save();
  }

  /** Resolves when the pending save has ended. */
  close(): Promise<void> {
    return this.file.close();
  }

  private contents(): z.input<typeof stored> {
    const replicas = Array.from({ length: replicasMax }, (_, i) => this.known[i] ?? null);
    const founded = this.isFounded ? this.founded : undefined;
    const history = { replicas, founded, began: this.began, firstOp: this.firstOp };
    return { checksum: checksumOf(history), ...history };
  }
}

function parse(contents: unknown): PeerHistory {
  const parsed = stored.safeParse(contents);
  return parsed.success && parsed.data.checksum === checksumOf(parsed.data) ? parsed.data : emptyHistory;
}

/** The number of voters that a data directory's cluster was created with. Null if its peer history does not say. */
export const foundingSizeOf = (directory: string): number | null =>
  new WipedPeerCheck(directory, { write: () => {} }, 0).founded || null;
