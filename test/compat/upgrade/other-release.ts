import { ownVersions } from '@kimberlite/base';
import { type Patch, patchedCopy } from '../../../sim/canaries/patched-copy.ts';

/**
 * Copies this build with another range of protocol versions, and returns its `kimberlite.js`. The copy is patched
 * because the shipped code has no switch for that.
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
