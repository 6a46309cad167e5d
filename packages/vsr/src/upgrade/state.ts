import type { VersionRange } from '@kimberlite/base';

export interface Versions {
  /** What this release speaks. Never changes. */
  readonly range: VersionRange;
  /** As the applied log says; part of every checkpoint. Never goes back. */
  inForce: number;
  /** Primary: the newest version that each of the others said it speaks, and when. Only while that may change anything. */
  readonly said: Map<number, { readonly newest: number; readonly atUs: number }>;
  /** Primary: the version of an upgrade that is prepared and not applied yet. Null: none. */
  proposed: number | null;
}

export const createVersions = (range: VersionRange, inForce: number): Versions => ({
  range,
  inForce,
  said: new Map(),
  proposed: null,
});

export const cloneVersions = (versions: Versions): Versions => ({ ...versions, said: new Map(versions.said) });
