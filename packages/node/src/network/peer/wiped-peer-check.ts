import { readFileSync } from 'node:fs';
import { open, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { formatView, encodeUtf8, replicasMax } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import { z } from 'zod';
import { nodeHasher } from '../../platform/checksums.ts';

/** What a replica said of itself: which of the machines with that identity it is, and the highest view it was in. */
export interface PeerRecord {
  readonly incarnation: number;
  readonly view: number;
  readonly firstOp?: string | undefined;
}

const fileName = 'peers.json';
/** Until what could not be written is tried again: the disk may have been full. */
const againMs = 10_000;
const natural = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);
const known = z.array(z.strictObject({ incarnation: natural, view: natural }).nullable()).max(replicasMax);
/** A view that rot made higher would shut out a sound replica: so the file has a checksum. */
const stored = z.strictObject({
  checksum: z.string(),
  replicas: known,
  founded: natural.optional(),
  began: z.string().optional(),
  firstOp: z.string().optional(),
});

interface Remembered {
  readonly replicas: readonly (PeerRecord | null)[];
  /** Left out in files from before it was kept. */
  readonly founded?: number | undefined;
  readonly began?: string | undefined;
  readonly firstOp?: string | undefined;
}

const nothing: Remembered = { replicas: [] };

const checksumOf = ({ replicas, founded, began, firstOp }: Remembered): string => {
  const isOld = [founded, began, firstOp].every((value) => value === undefined);
  return nodeHasher(encodeUtf8(JSON.stringify(isOld ? replicas : { replicas, founded, began, firstOp })));
};

/**
 * What this node remembers of the others. A view never goes back: a replica that comes with a lower one than it has said
 * before has lost its memory, and must not take part under the same identity (Table H). Kept in a file beside the data, for
 * the time when all nodes were stopped; without it, or with a damaged one, the memory begins anew.
 */
export class WipedPeerCheck {
  /** Null for a node in memory, which saves nothing. */
  private readonly directory: string | null;
  private readonly logger: Logger;
  private readonly known: (PeerRecord | null)[];
  /**
   * With how many replicas the cluster was founded: what the configuration says, until another replica was met that says the
   * same. From then on the configuration has no say in it.
   */
  readonly founded: number;
  private isFounded: boolean;
  private began: string | undefined;
  /** Id of the first op that the cluster committed: what tells it from all others, whatever their clusterId. */
  private firstOp: string | undefined;
  private writing: Promise<void> | null = null;
  private changed = false;
  private again: NodeJS.Timeout | undefined;

  constructor(directory: string | null, logger: Logger, replicaCount: number) {
    this.directory = directory;
    this.logger = logger;
    const { replicas, founded, began, firstOp } = directory === null ? nothing : read(join(directory, fileName));
    this.began = began;
    this.firstOp = firstOp;
    this.known = [...replicas];
    this.founded = founded ?? replicaCount;
    this.isFounded = founded !== undefined;
  }

  /** The cluster is there: with the first replica that is met, or at once where there is no other. */
  found(): void {
    if (this.isFounded) return;
    this.isFounded = true;
    this.keep();
  }

  /** Whether it has ever met a replica that it could talk to. */
  hasMet(): boolean {
    return this.isFounded;
  }

  /** What the cluster came from, for greetings, as far as it is known. */
  origin(): { readonly began?: string; readonly firstOp?: string } {
    const { began, firstOp } = this;
    return { ...(began === undefined ? {} : { began }), ...(firstOp === undefined ? {} : { firstOp }) };
  }

  /** With what the directory held at its first start. */
  begin(began: string): void {
    if (this.began !== undefined) return;
    this.began = began;
    this.keep();
  }

  /** `find` is asked until it knows; null: it does not. */
  noteFirstOp(find: () => string | null): void {
    if (this.firstOp !== undefined) return;
    const id = find();
    if (id === null) return;
    this.firstOp = id;
    this.keep();
  }

  /** Why a replica that says this of itself is not to be heard; null: it may be. */
  problem(replica: number, { incarnation, view }: PeerRecord): string | null {
    const before = this.known[replica] ?? null;
    if (before === null || incarnation > before.incarnation) return null;
    if (incarnation < before.incarnation) {
      return 'another machine has replaced this replica; keep it stopped, or empty its data directory and run `kimberlite recover`';
    }
    if (view >= before.view) return null;
    // Must fit a 123-byte close reason.
    return `data directory is new or stale (${formatView(view)}, was ${formatView(before.view)}); empty it and run \`kimberlite recover\``;
  }

  heard(replica: number, { incarnation, view, firstOp }: PeerRecord): void {
    // Whoever has met nobody yet belongs to those it meets: it may come too late to see that op itself.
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
    this.keep();
  }

  private keep(): void {
    this.changed = true;
    this.writing ??= this.write();
  }

  /** Resolves when what was heard is on the disk. */
  async close(): Promise<void> {
    await this.writing;
    clearTimeout(this.again);
  }

  /** Views change seldom; one write at a time, and another when something came meanwhile. */
  private async write(): Promise<void> {
    while (this.changed) {
      this.changed = false;
      try {
        const replicas = Array.from({ length: replicasMax }, (_, i) => this.known[i] ?? null);
        const founded = this.isFounded ? this.founded : undefined;
        const remembered = { replicas, founded, began: this.began, firstOp: this.firstOp };
        await this.replace(JSON.stringify({ checksum: checksumOf(remembered), ...remembered }));
      } catch (error) {
        // It protects against a mistake of people's; the node does its work without it.
        this.logger.write('warn', `cannot save the peer history to ${fileName}; retrying`, { error: String(error) });
        clearTimeout(this.again);
        this.again = setTimeout(() => this.keep(), againMs).unref();
      }
    }
    this.writing = null;
  }

  private async replace(text: string): Promise<void> {
    if (this.directory === null) return;
    const path = join(this.directory, fileName);
    const file = await open(`${path}.new`, 'w', 0o600);
    try {
      await file.writeFile(text);
      await file.datasync();
    } finally {
      await file.close();
    }
    await rename(`${path}.new`, path);
  }
}

function read(path: string): Remembered {
  try {
    const parsed = stored.safeParse(JSON.parse(readFileSync(path, 'utf8')));
    return parsed.success && parsed.data.checksum === checksumOf(parsed.data) ? parsed.data : nothing;
  } catch {
    return nothing;
  }
}
