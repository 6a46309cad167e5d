import { describeVersions, protocolVersionOldest, speaks, type VersionRange } from '@kimberlite/base';

// Rolling upgrades. Each release supports a range of protocol versions, and all replicas behave as the version in force
// requires. That version is replicated state and never decreases. The primary raises it with an op once every member
// has reported support for a newer one; see upgrade/version-in-force.ts.

/** The version of clusters that predate upgrades. */
export const firstVersion = 1;

/** The version in which this release founds a cluster. It rises automatically once all members are reachable. */
export const foundingVersion: number = protocolVersionOldest;

/** Why a release that supports `range` cannot run under `version`, or null if it can. */
export function whyNotSpoken(range: VersionRange, version: number): string | null {
  if (speaks(range, version)) return null;
  const own = `this release supports ${describeVersions(range)}`;
  if (version > range.newest) {
    return `protocol version ${version} is in force in this cluster, but ${own}; install a newer release that supports ${version}`;
  }
  return `protocol version ${version} is in force in this cluster, but ${own}; first install an intermediate release that supports ${version} and ${range.oldest}`;
}
