/** Something that an application's code has started, such as a timer or a socket. */
export interface Started {
  /** May be true for a while after it has ended. */
  readonly isActive: () => boolean;
  readonly stop: () => void;
}

/** Ended entries are removed whenever their count has doubled, from this size on. */
const sweepSizeMin = 64;

/** What one load of a module has started in the node's process, so that the node can stop it. */
export class Lifetime {
  /**
   * Set for a module that is loaded from files. Its packages load only once, and may share a timer or connection
   * between loads, so it owns only what its own files start directly.
   */
  readonly isOfFiles: boolean;
  /** Whether it stops once another release replaces it. Otherwise it is abandoned, and runs until the process ends. */
  stopsWhenReplaced = false;
  wasInForce = false;
  /** Set when a refused release stops, if it may have ended work of the release in force to start its own. */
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

  /** Whether its end stops what it has started. */
  get isStoppable(): boolean {
    return !this.wasInForce || this.stopsWhenReplaced;
  }

  /** Whether stopping it now would cancel anything. */
  get isBusy(): boolean {
    return [...this.started.values()].some((each) => each.isActive());
  }

  /** Replaces an entry with the same key. After the stop, it stops the entry at once. */
  add(key: object, started: Started): void {
    if (this.isStopped) return started.stop();
    if (this.isAbandoned) return;
    if (this.started.size >= this.sweepSize) {
      for (const [each, { isActive }] of this.started) if (!isActive()) this.started.delete(each);
      this.sweepSize = Math.max(sweepSizeMin, 2 * this.started.size);
    }
    this.started.set(key, started);
  }

  /** The listener learns whether anything had to be cancelled. */
  onEnd(listener: (wasCutShort: boolean) => void): void {
    if (this.state === 'running') this.endListeners.push(listener);
    else listener(false);
  }

  putInForce(stopsWhenReplaced: boolean): void {
    this.wasInForce = true;
    this.stopsWhenReplaced = stopsWhenReplaced;
  }

  /** Makes it stop, or be abandoned, together with a lifetime that is in force. */
  endWith(inForce: Lifetime): void {
    this.putInForce(inForce.stopsWhenReplaced);
    inForce.onEnd(() => this.end());
  }

  /** Call it when the release is refused or replaced. */
  end(): void {
    if (this.state !== 'running') return;
    this.state = this.isStoppable ? 'stopped' : 'abandoned';
    const active = this.isStopped ? [...this.started.values()].filter((each) => each.isActive()) : [];
    this.started.clear();
    for (const { stop } of active) stop();
    for (const listener of this.endListeners.splice(0)) listener(active.length > 0);
  }
}
