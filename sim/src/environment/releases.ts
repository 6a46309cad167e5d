import { assert, commonVersion, ownVersions, type VersionRange } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import type { Replica } from '@kimberlite/vsr';

/** Which release each machine runs. An older release is this code, limited to the versions up to `startVersion`. */
export class Releases {
  private readonly initial: VersionRange;
  private readonly upgraded = new Set<number>();
  /** By op: the version in force behind it, as the first replica said. */
  private readonly inForce = new Map<number, number>();

  constructor(startVersion: number) {
    this.initial = { oldest: ownVersions.oldest, newest: startVersion };
  }

  of(machine: number): VersionRange {
    return this.isOutdated(machine) ? this.initial : ownVersions;
  }

  isOutdated(machine: number): boolean {
    return this.initial.newest < ownVersions.newest && !this.upgraded.has(machine);
  }

  /** The machine runs this release from its next boot on. */
  install(machine: number): void {
    this.upgraded.add(machine);
  }

  /** An older release would stop at once and say so. While the version has not risen a new machine joins with that one. */
  installToJoin(machine: number): void {
    if (Math.max(...this.inForce.values()) > this.of(machine).newest) this.install(machine);
  }

  /** As two nodes agree when they connect. */
  versionBetween(a: number, b: number): number {
    const version = commonVersion(this.of(a), this.of(b));
    assert(version !== null, 'two releases in a row have a version in common');
    return version;
  }

  /** Equal logs put the same version in force at the same op. Says so where they did not. */
  compareInForce({ self, applied, versions }: Replica<KernelState>): string | null {
    const { inForce } = versions;
    const known = this.inForce.get(applied) ?? inForce;
    this.inForce.set(applied, known);
    if (known === inForce) return null;
    return `version ${inForce} is in force at op ${applied} of replica ${self}, and ${known} elsewhere`;
  }
}
