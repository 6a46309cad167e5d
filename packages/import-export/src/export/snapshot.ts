import { ask, CliFailure, type QueryDocument, type Reader, reportOf } from '@kimberlite/tooling';

/**
 * Reads one page of a query as of `position`. Fails with `SnapshotLost` once the cluster can no longer go back that
 * far.
 */
export async function snapshotPage(
  reader: Reader,
  query: object,
  position: number,
  fix: string,
): Promise<QueryDocument> {
  try {
    return await ask(reader, { ...query, at: position });
  } catch (error) {
    const { code, message, retryable } = reportOf(error);
    const isLost = (code === 'PositionUnavailable' && retryable !== true) || code === 'QueryTooExpensive';
    if (!isLost) throw error;
    const problem = `The cluster can no longer read the snapshot at position ${position}: ${message}.`;
    throw new CliFailure({ code: 'SnapshotLost', message: problem, position }, fix);
  }
}
