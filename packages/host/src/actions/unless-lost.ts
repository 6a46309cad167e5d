import { SegmentUnavailable } from '@kimberlite/base';

/** The result of `read`, or `otherwise` if it needs a segment that the replica has yet to fetch. */
export function unlessLost<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof SegmentUnavailable) return otherwise;
    throw error;
  }
}
