import type { ResolvedAddress } from '@kimberlite/base';

/**
 * An address counts as silent once it has owed an answer for this long. A mistake only changes the order of a dial's
 * attempts.
 */
const silentMs = 100;
/** After this long, a silent address gets its usual place again. */
const keptMs = 60_000;
/** Addresses tracked: several clusters' worth. */
const addressesMax = 256;

/**
 * Orders the addresses of a name that leads to several hosts. Node tries them in turn, so each dial would wait for a
 * dead host first, and would never get past a frozen node, whose host still accepts connections.
 */
export class SilentAddresses {
  /** When each address was first asked since its last answer, or null. */
  readonly #askedMs = new Map<string, number | null>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Puts the silent addresses last, and counts the first as asked. If all are silent, they take turns. */
  order(addresses: readonly ResolvedAddress[]): ResolvedAddress[] {
    const nowMs = this.#nowMs();
    const rankOf = ({ address }: ResolvedAddress): number => {
      const waitedMs = nowMs - (this.#askedMs.get(address) ?? nowMs);
      return waitedMs < silentMs ? 0 : Math.max(0, keptMs - waitedMs);
    };
    const ordered = addresses.toSorted((a, b) => rankOf(a) - rankOf(b));
    const first = ordered[0]?.address ?? '';
    if (this.#askedMs.size >= addressesMax) this.#askedMs.clear();
    this.#askedMs.set(first, Math.max(this.#askedMs.get(first) ?? nowMs, nowMs - silentMs));
    return ordered;
  }

  asked(address: string): void {
    if (!this.#askedMs.get(address)) this.#askedMs.set(address, this.#nowMs());
  }

  answered(address: string): void {
    this.#askedMs.set(address, null);
  }
}
