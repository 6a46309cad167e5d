import { setTimeout as sleep } from 'node:timers/promises';
import { err, ok, type Result, SegmentUnavailable } from '@kimberlite/base';
import type { Host } from '@kimberlite/host';
import { type KernelState, type PartRead, readPart } from '@kimberlite/kernel';
import type { FrameStream } from './frame-stream.ts';
import type { PartHead, Refusal } from './protocol.ts';
import { currentSource, refuse } from './source.ts';

export interface PartsRequest {
  readonly tenantId: number;
  readonly cursor: string | null;
  readonly needsPrimary: boolean;
  readonly hidesSubjects: boolean;
  readonly keepsShares: boolean;
}

function nextPart(host: Host<unknown>, request: PartsRequest): Result<PartRead, Refusal> {
  const { tenantId, cursor, needsPrimary, hidesSubjects, keepsShares } = request;
  const source = currentSource(host);
  if (!source.ok) return source;
  if (needsPrimary && host.status()?.role !== 'primary') return err(refuse('Unavailable', 'it is not the primary'));
  try {
    const read = readPart(
      source.value.replica.state as KernelState,
      tenantId,
      cursor,
      undefined,
      hidesSubjects,
      keepsShares,
    );
    if (read.ok) return ok(read.value);
    return err(refuse(read.error.retryable ? 'Unavailable' : 'InvalidRequest', read.error.message));
  } catch (error) {
    if (!(error instanceof SegmentUnavailable)) throw error;
    return err(refuse('Unavailable', 'it is repairing a segment'));
  }
}

/**
 * Streams the data of a tenant that is moving to another cluster, until there is nothing left to read. Each part takes
 * two frames: its header and its bytes. It reads ahead as far as the socket's buffer allows. Returns why it ended
 * early, or null.
 */
export async function streamTenant(
  host: Host<unknown>,
  stream: FrameStream,
  request: PartsRequest,
): Promise<Refusal | null> {
  for (let { cursor } = request; stream.isOpen;) {
    const startMs = performance.now();
    const read = nextPart(host, { ...request, cursor });
    if (!read.ok) return read.error;
    const tookMs = performance.now() - startMs;
    const { part, ...head } = read.value;
    await stream.send([Buffer.from(JSON.stringify(head satisfies PartHead)), part]);
    if (head.isCurrent || head.isBuilding) break;
    cursor = head.cursor;
    // Pause for as long as the read took, which leaves at least half of the node's time to its clients.
    await sleep(tookMs);
  }
  return null;
}
