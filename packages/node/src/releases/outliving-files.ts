import { isHashedAsset } from '../site/hashed-names.ts';
import { isPageFile, type SiteDirectory } from '../site/site.ts';
import type { Head, Withdrawal } from './release-format.ts';

// A release that is not in force goes on serving files for the pages that are still open. These rules say which.

/**
 * Which files a release stops serving once it is not in force. An operator's withdrawal decides. Without one, the files
 * without a hash are withdrawn if `hasEdition` is set, and none otherwise.
 */
export const withdrawalOf = ({ withdrawn }: Head, id: string, hasEdition: boolean): Withdrawal | undefined =>
  withdrawn?.[id] ?? (hasEdition ? 'unhashed' : undefined);

/** Whether a file is served while its release is not in force. */
export const outlives = (name: string, withdrawal: Withdrawal | undefined): boolean =>
  !isPageFile(name) && (withdrawal === undefined || (withdrawal === 'unhashed' && isHashedAsset(name)));

export const outlivingPart = ({ path, names }: SiteDirectory, withdrawal: Withdrawal | undefined): SiteDirectory => ({
  path,
  names: { has: (name) => names?.has(name) !== false && outlives(name, withdrawal) },
});
