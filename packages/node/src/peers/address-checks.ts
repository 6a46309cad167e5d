import { backoffMs } from '@kimberlite/base';
import type { Address } from '../config/address.ts';

/** The pause between checks for a peer that does not dial this node. One that knows the address dials every second. */
export const missingPeerCheckMs = 2000;
/**
 * The longest pause between address checks. It applies to a connected peer that is not at its listed address, and to a
 * peer whose release does not support checks.
 */
const pauseMaxMs = 60_000;

/** `unsupported`: an older release answered. */
export type CheckResult = 'answered' | 'failed' | 'unsupported';

export interface AddressChecksOptions {
  readonly isConnected: () => boolean;
  /** The addresses to check now, in order. Empty if there is nothing to find out or to announce. */
  readonly addresses: () => readonly Address[];
  /** Runs a handshake at the address, and closes the connection. */
  readonly check: (address: Address) => Promise<CheckResult>;
}

/**
 * Schedules the address checks for one peer. A check shows whether the peer is at an address, and announces this node's
 * own. Only the higher id dials a lasting connection, so a moved node with a lower id could not be found otherwise.
 */
export class AddressChecks {
  private readonly options: AddressChecksOptions;
  private timer: NodeJS.Timeout | undefined;
  /** Counts restarts and cancellations. A round of checks stops when this has changed since it began. */
  private generation = 0;

  constructor(options: AddressChecksOptions) {
    this.options = options;
  }

  /** Call when the peer connects or disconnects, and when its addresses change. */
  restart(): void {
    this.cancel();
    this.schedule(this.options.isConnected() ? 0 : missingPeerCheckMs, 0);
  }

  cancel(): void {
    clearTimeout(this.timer);
    this.generation += 1;
  }

  private schedule(delayMs: number, rounds: number): void {
    if (this.options.addresses().length > 0) this.timer = setTimeout(() => void this.round(rounds), delayMs);
  }

  private async round(rounds: number): Promise<void> {
    const { generation, options } = this;
    let result: CheckResult = 'failed';
    for (const address of options.addresses()) {
      result = await options.check(address);
      if (generation !== this.generation) return;
      if (result === 'answered') break;
    }
    const pauseMs = backoffMs(missingPeerCheckMs, options.isConnected() ? rounds : 0, { maxMs: pauseMaxMs });
    this.schedule(result === 'unsupported' ? pauseMaxMs : pauseMs, rounds + 1);
  }
}
