import { hash } from 'node:crypto';
import type { Checksum, Hasher } from '@kimberlite/base';

/** Gives the same checksums as the pure hasher, faster. */
export const platformHasher: Hasher = (bytes) => hash('sha256', bytes, 'hex').slice(0, 32) as Checksum;
