import { isInForce } from '@kimberlite/base';
import type { PartRead } from '@kimberlite/kernel';
import { backupProtocol } from '@kimberlite/node';
import { type Endpoints, fail } from '@kimberlite/tooling';
import { jsonOf, requestFrames, SourceError, type SourceNode } from '../network/node-requests.ts';
import { Sources } from '../network/sources.ts';

/**
 * Reads a leaving tenant's parts from the source's nodes. Consecutive parts share a stream, in which the node reads
 * ahead.
 */
export class TenantParts {
  private readonly tenantId: number;
  private readonly version: number;
  private readonly sources: Sources;
  private open: { readonly parts: AsyncGenerator<PartRead>; readonly node: SourceNode; cursor: string | null } | null =
    null;
  private knowsNodes = false;

  /** `version` is the newest protocol version that is in force in both clusters. */
  constructor(endpoints: Endpoints, cluster: string, tenantId: number, version = 0) {
    this.version = version;
    this.tenantId = tenantId;
    // If no node can serve a read, fail instead of retrying. The mover retries by itself, after it has checked that the
    // move is still under way.
    const onStuck = (reasons: string): never => {
      this.knowsNodes = false;
      throw fail('Unavailable', reasons);
    };
    this.sources = new Sources({ endpoints, archived: () => ({ cluster, op: 0 }), onStuck });
  }

  /** Reads the part at `cursor`. Rejects with `Unavailable` if no node can serve that part now. */
  async read(cursor: string | null, needsPrimary: boolean, signal: AbortSignal): Promise<PartRead> {
    if (!this.knowsNodes) await this.sources.refresh();
    this.knowsNodes = true;
    return this.sources.use(signal, async (node) => {
      // If the read needs the primary, skip backups without asking them. A backup that hangs would use up the short
      // time for which the tenant's writes may be blocked.
      if (needsPrimary && node.replica !== this.sources.primary)
        throw new SourceError('Unavailable', 'it is not the primary');
      if (this.open?.cursor === cursor && this.open.node.replica === node.replica) {
        const read = await this.next();
        if (read !== null) return read;
      }
      await this.close();
      this.open = { parts: this.stream(node, cursor, needsPrimary, signal), node, cursor };
      const read = await this.next();
      if (read === null) throw new SourceError('Unavailable', 'its stream ended early');
      return read;
    });
  }

  async close(): Promise<void> {
    await this.open?.parts.return(undefined);
    this.open = null;
  }

  /** Returns the next part of the open stream, or null if the stream has ended. */
  private async next(): Promise<PartRead | null> {
    const { open } = this;
    const next = await open?.parts.next();
    if (open === null || next?.done !== false) return null;
    open.cursor = next.value.cursor;
    return next.value;
  }

  private async *stream(
    node: SourceNode,
    cursor: string | null,
    needsPrimary: boolean,
    signal: AbortSignal,
  ): AsyncGenerator<PartRead> {
    const parameters = {
      tenant: this.tenantId,
      cursor: cursor ?? undefined,
      primary: Number(needsPrimary),
      hashed: isInForce('tenant-revocations', this.version) ? 1 : undefined,
      shares: isInForce('key-shares', this.version) ? 1 : undefined,
    };
    let head: backupProtocol.PartHead | undefined;
    for await (const frames of requestFrames(node, backupProtocol.paths.tenant, parameters, signal)) {
      for (const frame of frames) {
        if (!(frame instanceof Uint8Array)) continue;
        if (head === undefined) {
          head = backupProtocol.partHead.safeParse(jsonOf(frame)).data;
          if (head === undefined) throw new SourceError('Unavailable', 'it sent a malformed frame');
        } else {
          yield { part: frame, ...head };
          head = undefined;
        }
      }
    }
  }
}
