import { formatSize } from '@kimberlite/base/internal';
import type { StatusRow } from './client-message.ts';

/** Completes the sentence "The replica is". */
export const describeStateSync = ({ op, fetchedBytes }: NonNullable<StatusRow['stateSync']>): string =>
  `fetching the checkpoint at op ${op}: ${formatSize(fetchedBytes, { round: 'tenths' })} so far`;
