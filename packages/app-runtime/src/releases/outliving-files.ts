import { isHashedAsset } from '../site/hashed-names.ts';
import { isPageFile, type SiteDirectory } from '../site/site.ts';
import type { Head, Withdrawal } from './release-format.ts';

// A replaced release keeps serving some of its site's files, because pages that are still open in browsers may request
// them. So does a release that is being deployed, because another node may switch to it a moment earlier. These rules
// decide which files.

/**
 * Which files a release does not serve while it is not the active one. An operator's explicit withdrawal takes
 * precedence. Otherwise, files without a content hash in their name are withdrawn if the module's edition includes
 * `withdrawn-files` (`hasEdition`), and none if it does not.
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
