import { decodePrepare, pipelineMax, type Prepare } from '@kimberlite/base';
import { type backupProtocol, nodeHasher } from '@kimberlite/node';
import { SourceError } from './node-requests.ts';

/**
 * Checks the prepares of one stream against the hash chain, and releases those that are proven committed. A node's disk
 * can hold a prepare that a later view replaced, so being sent is no proof. An op is committed if `pipelineMax` ops
 * build on it, or if it leads to an op that the node has applied.
 */
export class CommittedOps {
  /**
   * The size of the buffered prepares: those that `take` would return, and at most `pipelineMax` that are not yet
   * proven committed.
   */
  bytes = 0;
  private readonly start: backupProtocol.OpMark;
  private last: Pick<backupProtocol.OpMark, 'op' | 'id'>;
  private prepares: Prepare[] = [];
  private committed: number;

  /** `start` is the archive's last op. */
  constructor(start: backupProtocol.OpMark) {
    this.start = start;
    this.last = start;
    this.committed = start.op;
  }

  add(bytes: Uint8Array): void {
    const prepare = decodePrepare(bytes, nodeHasher);
    if (!prepare.ok) throw new SourceError('Unavailable', `op ${this.last.op + 1} arrived damaged`);
    const { header } = prepare.value;
    if (header.op !== this.last.op + 1 || header.parent !== this.last.id) throw this.mismatch();
    this.prepares.push(prepare.value);
    this.bytes += bytes.length;
    this.last = header;
    this.committed = Math.max(this.committed, header.op - pipelineMax);
  }

  /** Records that the node has applied an op. Returns false if the archive is already past it. */
  confirm({ op, id }: backupProtocol.Progress): boolean {
    if (op < this.start.op) return false;
    if (op !== this.last.op || id !== this.last.id) throw this.mismatch();
    this.committed = op;
    return true;
  }

  take(): readonly Prepare[] {
    const taken = this.prepares.filter(({ header }) => header.op <= this.committed);
    this.prepares = this.prepares.slice(taken.length);
    for (const { bytes } of taken) this.bytes -= bytes.length;
    return taken;
  }

  private mismatch(): SourceError {
    const code = this.last === this.start ? 'OtherHistory' : 'Unavailable';
    return new SourceError(code, `its log does not continue from op ${this.last.op} with id ${this.last.id}`);
  }
}
