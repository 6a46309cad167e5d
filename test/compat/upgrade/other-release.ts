import { ownVersions } from '@kimberlite/base';
import { type Patch, patchedCopy } from '../../../sim/canaries/patched-copy.ts';

/**
 * A build of this repository that speaks other versions of the protocol, in a directory of its own; gives its
 * `kimberlite.js`. It is what a later release will be: the shipped code has no switch for it.
 */
export function otherRelease(
  directory: string,
  versions: { readonly oldest: number; readonly newest: number },
): string {
  const constant = (name: string, end: 'oldest' | 'newest'): Patch => ({
    directory: 'packages/base',
    find: `export const ${name} = ${ownVersions[end]};`,
    replace: `export const ${name} = ${versions[end]};`,
  });
  return patchedCopy(directory, [constant('protocolVersion', 'newest'), constant('protocolVersionOldest', 'oldest')]);
}
