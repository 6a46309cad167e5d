import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, sep } from 'node:path';
import { runWithin } from '../containment/application-code.ts';
import { Lifetime } from '../containment/lifetime.ts';

type Loaders = Readonly<Record<string, () => unknown>>;

/** The bundle of the module that loaded last. */
let offered: PackageBundle | undefined;
const inUse = new Set<PackageBundle>();

/**
 * Whether packages that are in use read files in this directory. They may have been loaded with a release that is no
 * longer kept.
 */
export const isReadByPackages = (directory: string): boolean =>
  [...inUse].some(({ copies }) => copies?.startsWith(directory + sep));

/** Lets the next release use this bundle, if its own is equal. */
export function offerBundle(bundle: PackageBundle | undefined): void {
  offered = bundle;
}

/**
 * The bundled npm packages of a deployed release. Loading them blocks the node, so releases with an identical bundle
 * share one instance. Timers and sockets that the packages opened while loading are closed when the last of those
 * releases ends.
 */
export class PackageBundle {
  /** The directory of the files that the packages read, if there are any. */
  readonly copies: string | undefined;
  private readonly source: Buffer;
  private readonly loaders: Loaders;
  private readonly lifetime = new Lifetime();
  private readonly users = new Set<Lifetime>();
  private isSpent = false;

  /**
   * Loads the bundle in `file` for the release whose lifetime is `user`, or reuses an identical one if that is safe.
   * @param run Runs the file, and returns its exports.
   */
  static open(file: string, user: Lifetime | undefined, run: () => unknown): PackageBundle {
    const source = readFileSync(file);
    const bundle = offered?.canStandFor(source) ? offered : new PackageBundle(file, source, run() as Loaders);
    inUse.add(bundle);
    if (user === undefined) return bundle;
    bundle.users.add(user);
    user.onEnd((wasCutShort) => bundle.leave(user, wasCutShort));
    return bundle;
  }

  private constructor(file: string, source: Buffer, loaders: Loaders) {
    this.source = source;
    this.loaders = loaders;
    this.copies = 'copiesHash' in loaders ? dirname(file) : undefined;
  }

  load(member: string): unknown {
    return runWithin(this.lifetime, () => this.loaders[member]?.());
  }

  /**
   * Whether a new release whose bundle has this source may reuse these loaded packages. It may not if ending an earlier
   * release must stop any timer or socket. A package may open one connection at its first call, which closes with the
   * calling release and is never reopened. Or a package's own timer may keep calling the old release's callbacks.
   */
  private canStandFor(source: Buffer): boolean {
    if (this.isSpent || (this.copies !== undefined && !inUse.has(this))) return false;
    const mustStop = (user: Lifetime): boolean => user.stopsWhenReplaced && (user.isBusy || this.lifetime.isBusy);
    return ![...this.users].some(mustStop) && this.source.equals(source);
  }

  private leave(user: Lifetime, wasCutShort: boolean): void {
    this.users.delete(user);
    // The packages keep running if any release that uses them does.
    if (user.isAbandoned) this.lifetime.putInForce(false);
    this.isSpent ||= wasCutShort;
    if (this.users.size > 0) return;
    inUse.delete(this);
    this.lifetime.end();
    this.isSpent ||= this.lifetime.isStopped;
    if (this.copies === undefined) return;
    // Remove the packages' scripts from the `require` cache, or Node would not run them again after a rollback.
    const { cache } = createRequire(this.copies);
    for (const file of Object.keys(cache)) if (file.startsWith(this.copies + sep)) delete cache[file];
  }
}
