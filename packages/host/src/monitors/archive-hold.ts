import type { Prepare, PrepareHeader } from '@kimberlite/base';
import type { LogHold, TrimmedRead } from '@kimberlite/log';
import type { HostContext } from '../context/host-context.ts';
import { copies, type SpareSpace } from '../memory/spare-space.ts';

/**
 * Keeps the trimmed log that archivers have yet to fetch. Without it, an archiver that was down would get a gap, but it
 * must never cost the cluster a write. It therefore takes only disk space that nothing else needs.
 *
 * For example, with 3 GiB spare on a disk that counts as low at 512 MiB, at most 2 GiB are held.
 */
export class ArchiveHold<State> implements LogHold {
  private readonly context: HostContext<State>;
  private readonly space: SpareSpace;

  constructor(context: HostContext<State>, space: SpareSpace) {
    this.context = context;
    this.space = space;
  }

  get afterOp(): number | null {
    const { archives } = this.context.host;
    return archives === undefined || archives.bytesMax === 0 ? null : archives.afterOp;
  }

  /**
   * How much log may be held for archivers. The guards count held files as free space, so the files must go well before
   * a write or a checkpoint needs it.
   */
  get bytesMax(): number {
    const { bytes = Infinity, forCheckpoints, lowBytes } = this.space;
    const replica = this.context.replica();
    // `forCheckpoints` counts one copy of each segment, so convert it back to disk space.
    const besideCheckpoints = (forCheckpoints?.bytes ?? Infinity) * (replica === undefined ? 1 : copies(replica));
    const spareBytes = Math.min(bytes, besideCheckpoints) - 2 * lowBytes;
    return Math.max(0, Math.min(this.context.host.archives?.bytesMax ?? 0, Math.floor(spareBytes)));
  }

  get erasedOp(): number {
    return this.context.host.archives?.erasedOp ?? 0;
  }

  set erasedOp(op: number) {
    const { archives } = this.context.host;
    if (archives !== undefined) archives.erasedOp = op;
  }

  get sizeBytes(): number {
    return this.context.log()?.held.sizeBytes() ?? 0;
  }

  /** Reads committed ops that the replica has trimmed. The result is empty if the first is not held. */
  read(wanted: Omit<TrimmedRead, 'isCommitted'>, done: (prepares: readonly Prepare[]) => void): void {
    const [replica, log] = [this.context.replica(), this.context.log()];
    if (replica === undefined || log === undefined || this.afterOp === null) return done([]);
    const isCommitted = ({ op, id }: PrepareHeader): boolean =>
      op <= replica.applied && replica.wal.entries.get(op)?.id === id;
    log.held.read({ isCommitted, ...wanted }, done);
  }
}
