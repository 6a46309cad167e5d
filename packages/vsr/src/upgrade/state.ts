import type { VersionRange } from '@kimberlite/base';

export interface Versions {
  /** The versions that this release supports. Never changes. */
  readonly range: VersionRange;
  /** The operator's limit for upgrades. It does not affect a version that is already in force. */
  max: number;
  /** The version in force at the applied op, included in checkpoints. Applying ops never lowers it. */
  inForce: number;
  /**
   * Primary: each peer's newest supported version and when it was reported. Updated only while an upgrade is possible.
   */
  readonly said: Map<number, { readonly newest: number; readonly atUs: number }>;
  /** Primary: the version of a proposed upgrade that is not yet applied, or null. */
  proposed: number | null;
}

export const createVersions = (range: VersionRange, inForce: number): Versions => ({
  range,
  max: range.newest,
  inForce,
  said: new Map(),
  proposed: null,
});

/** The newest version that this replica lets come into force. */
export const offeredVersion = ({ range, max, inForce }: Versions): number =>
  Math.max(inForce, Math.min(range.newest, max));

export const cloneVersions = (versions: Versions): Versions => ({ ...versions, said: new Map(versions.said) });
