import type { VersionRange } from '@kimberlite/base';

export interface Versions {
  /** The versions that this release supports. Never changes. */
  readonly range: VersionRange;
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
  inForce,
  said: new Map(),
  proposed: null,
});

export const cloneVersions = (versions: Versions): Versions => ({ ...versions, said: new Map(versions.said) });
