/** A call's link in the list of the calls that share its signal. A list costs far less per call than a set. */
export class AbortLink {
  declare readonly call: number;
  declare readonly watched: Watched;
  declare previous: AbortLink | null;
  next: AbortLink | null = null;

  constructor(call: number, watched: Watched) {
    this.call = call;
    this.watched = watched;
    this.previous = watched.newest;
  }
}

interface Watched {
  readonly signal: AbortSignal;
  readonly listener: () => void;
  newest: AbortLink | null;
}

/** Adds one listener per signal, however many calls share it. Many listeners are slow, and look like a leak. */
export class AbortWatch {
  readonly #watched = new Map<AbortSignal, Watched>();
  readonly #abort: (call: number) => void;

  constructor(abort: (call: number) => void) {
    this.#abort = abort;
  }

  watch(signal: AbortSignal, call: number): AbortLink {
    const watched = this.#watched.get(signal) ?? this.#listen(signal);
    const link = new AbortLink(call, watched);
    if (watched.newest !== null) watched.newest.next = link;
    watched.newest = link;
    return link;
  }

  /**
   * Removes a call from its signal's list, and the signal's listener with the last call. Call it only once for each
   * link.
   */
  forget(link: AbortLink): void {
    const { watched, previous, next } = link;
    if (previous !== null) previous.next = next;
    if (next === null) watched.newest = previous;
    else next.previous = previous;
    // Clear the pointers. A dead link in V8's old generation would otherwise keep its neighbours alive until the next
    // full collection.
    link.previous = null;
    link.next = null;
    if (watched.newest !== null) return;
    watched.signal.removeEventListener('abort', watched.listener);
    this.#watched.delete(watched.signal);
  }

  #listen(signal: AbortSignal): Watched {
    const listener = (): void => {
      // Collected first, because aborting a call unlinks it.
      const calls: number[] = [];
      for (let link = watched.newest; link !== null; link = link.previous) calls.push(link.call);
      for (const call of calls.reverse()) this.#abort(call);
    };
    const watched: Watched = { signal, listener, newest: null };
    signal.addEventListener('abort', listener, { once: true });
    this.#watched.set(signal, watched);
    return watched;
  }
}
