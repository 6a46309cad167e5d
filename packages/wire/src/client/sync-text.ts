import type { StatusRow } from './client-message.ts';

/** Completes the sentence "The replica is". */
export const describeStateSync = ({ op, fetchedBytes }: NonNullable<StatusRow['stateSync']>): string =>
  `fetching the checkpoint at op ${op}: ${(fetchedBytes / 1_048_576).toFixed(1)} MiB so far`;
