import {
  assert,
  commonVersion,
  ownVersions,
  randomChance,
  randomInt,
  type RandomState,
  type VersionRange,
} from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import type { Replica } from '@kimberlite/vsr';

/**
 * The older releases that a machine runs, in the order of installation. Each is given by its newest protocol version.
 */
export type UpgradePath = readonly number[];

/** Starts at any older release, and skips each later one half of the time. */
export function drawUpgradePath(random: RandomState): UpgradePath {
  const start = randomInt(random, ownVersions.oldest, ownVersions.newest - 1);
  const path = [start];
  for (let version = start + 1; version < ownVersions.newest; version++)
    if (randomChance(random, 0.5)) path.push(version);
  return path;
}

/** Which release each machine runs. An older release is this code, limited to that release's protocol versions. */
export class Releases {
  private readonly older: readonly VersionRange[];
  /** By machine: how many times it was upgraded. */
  private readonly upgrades = new Map<number, number>();
  /** The protocol version in force after each op, according to the first replica that applied it. */
  private readonly inForce = new Map<number, number>();

  constructor(path: UpgradePath) {
    this.older = path
      .filter((newest) => newest < ownVersions.newest)
      .map((newest) => ({ oldest: ownVersions.oldest, newest }));
  }

  of(machine: number): VersionRange {
    return this.older[this.upgrades.get(machine) ?? 0] ?? ownVersions;
  }

  isOutdated(machine: number): boolean {
    return this.of(machine) !== ownVersions;
  }

  /** The machine runs the next release of the path from its next boot on. */
  install(machine: number): void {
    this.upgrades.set(machine, (this.upgrades.get(machine) ?? 0) + 1);
  }

  /** Upgrades a joining machine just enough to support the version in force. An older release would refuse to run. */
  installToJoin(machine: number): void {
    const inForce = Math.max(...this.inForce.values());
    while (this.isOutdated(machine) && this.of(machine).newest < inForce) this.install(machine);
  }

  /** The version that two nodes negotiate when they connect. */
  versionBetween(a: number, b: number): number {
    const version = commonVersion(this.of(a), this.of(b));
    assert(version !== null, 'all simulated releases have a version in common');
    return version;
  }

  /** Replicas must have the same version in force at the same op. Describes a mismatch, or returns null. */
  compareInForce({ self, applied, versions }: Replica<KernelState>): string | null {
    const { inForce } = versions;
    const known = this.inForce.get(applied) ?? inForce;
    this.inForce.set(applied, known);
    if (known === inForce) return null;
    return `version ${inForce} is in force at op ${applied} of replica ${self}, and ${known} elsewhere`;
  }
}
