/** Something that an application's code has started, such as a timer or a socket. */
export interface Started {
  /** Whether the resource is still open. It may stay true for a while after the resource has ended. */
  readonly isActive: () => boolean;
  readonly stop: () => void;
}

/** Inactive resources are swept out whenever the number of tracked resources has doubled, but not below this number. */
const sweepSizeMin = 64;

/**
 * Tracks the timers, sockets and other resources that one load of an application module has opened, so that the node
 * can close them when the module is replaced or refused.
 */
export class Lifetime {
  /**
   * True if the module is loaded from local files and not from a deployed release. Its npm packages then load only
   * once, and may share a timer or connection between loads. So this lifetime tracks only what the module's own files
   * open directly.
   */
  readonly isOfFiles: boolean;
  /**
   * Whether the tracked resources are closed when another release replaces this one. If false, they run until the
   * process ends.
   */
  stopsWhenReplaced = false;
  /** Whether its late callbacks get the short time limit from the start, instead of only after a termination. */
  hasBriefCallbacks = false;
  wasInForce = false;
  /**
   * Set when a refused release is stopped, if loading it may have cancelled background work of the active release, for
   * example by replacing its timer.
   */
  hasDisplacedWork = false;
  private state: 'running' | 'stopped' | 'abandoned' = 'running';
  private readonly started = new Map<object, Started>();
  private readonly endListeners: ((wasCutShort: boolean) => void)[] = [];
  private sweepSize = sweepSizeMin;

  constructor({ isOfFiles = false }: { readonly isOfFiles?: boolean } = {}) {
    this.isOfFiles = isOfFiles;
  }

  get isStopped(): boolean {
    return this.state === 'stopped';
  }

  get isAbandoned(): boolean {
    return this.state === 'abandoned';
  }

  /** Whether `end` will close the tracked resources instead of leaving them running. */
  get isStoppable(): boolean {
    return !this.wasInForce || this.stopsWhenReplaced;
  }

  /** Whether any tracked resource is still active. */
  get isBusy(): boolean {
    return [...this.started.values()].some((each) => each.isActive());
  }

  /**
   * Tracks a resource, replacing any with the same key. If this lifetime has already stopped, the resource is stopped
   * at once.
   */
  add(key: object, started: Started): void {
    if (this.isStopped) return started.stop();
    if (this.isAbandoned) return;
    if (this.started.size >= this.sweepSize) {
      for (const [each, { isActive }] of this.started) if (!isActive()) this.started.delete(each);
      this.sweepSize = Math.max(sweepSizeMin, 2 * this.started.size);
    }
    this.started.set(key, started);
  }

  /** Calls `listener` when this lifetime ends, with true if any active resource had to be stopped. */
  onEnd(listener: (wasCutShort: boolean) => void): void {
    if (this.state === 'running') this.endListeners.push(listener);
    else listener(false);
  }

  putInForce(stopsWhenReplaced: boolean): void {
    this.wasInForce = true;
    this.stopsWhenReplaced = stopsWhenReplaced;
  }

  /**
   * Ties this lifetime to that of the active module, `inForce`: both end at the same time, and both either close their
   * resources or leave them running.
   */
  endWith(inForce: Lifetime): void {
    this.putInForce(inForce.stopsWhenReplaced);
    inForce.onEnd(() => this.end());
  }

  /** Ends this lifetime, and stops its resources if `isStoppable`. Call it when the release is refused or replaced. */
  end(): void {
    if (this.state !== 'running') return;
    this.state = this.isStoppable ? 'stopped' : 'abandoned';
    const active = this.isStopped ? [...this.started.values()].filter((each) => each.isActive()) : [];
    this.started.clear();
    for (const { stop } of active) stop();
    for (const listener of this.endListeners.splice(0)) listener(active.length > 0);
  }
}
