import { assert } from './assert.ts';
import { protocolVersion, protocolVersionOldest } from './limits.ts';

/** An inclusive range of supported protocol versions. */
export interface VersionRange {
  readonly oldest: number;
  readonly newest: number;
}

/** The protocol versions that this release supports. */
export const ownVersions: VersionRange = { oldest: protocolVersionOldest, newest: protocolVersion };
/* @__PURE__ */ assert(
  ownVersions.oldest >= 1 && ownVersions.oldest <= ownVersions.newest,
  'a release supports at least one version',
);

export const speaks = ({ oldest, newest }: VersionRange, version: number): boolean =>
  version >= oldest && version <= newest;

/** The newest version that both sides support, or null if there is none. */
export function commonVersion(a: VersionRange, b: VersionRange): number | null {
  const newest = Math.min(a.newest, b.newest);
  return newest >= Math.max(a.oldest, b.oldest) ? newest : null;
}

/** The first release that supports each protocol version. */
export const releaseOfVersion: Readonly<Record<number, string>> = {
  1: '0.1.0',
  2: '0.2.0',
  3: '0.3.0',
  4: '0.4.0',
  5: '0.5.0',
  6: '0.6.0',
  7: '0.7.0',
};

/** Formats a range for messages. */
export const describeVersions = ({ oldest, newest }: VersionRange): string =>
  oldest === newest ? `version ${newest}` : `versions ${oldest} to ${newest}`;
