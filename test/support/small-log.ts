import { defaultGeometry, type Geometry } from '@kimberlite/log';
import { vi } from 'vitest';

/** Those of a node in memory. With the default sizes, each node writes 144 MiB of zeros and reads most of them back. */
const smallGeometry: Geometry = { segmentBytes: 4_194_304, headerSlots: 4096 };

/**
 * Gives small log files to each data directory that this process formats or restores, until the test file ends. The
 * superblock keeps the sizes, so any process can run on it. Commands in other processes still use the default sizes.
 */
export function useSmallLogFiles(geometry = smallGeometry): void {
  vi.spyOn(defaultGeometry, 'segmentBytes', 'get').mockReturnValue(geometry.segmentBytes);
  vi.spyOn(defaultGeometry, 'headerSlots', 'get').mockReturnValue(geometry.headerSlots);
}
