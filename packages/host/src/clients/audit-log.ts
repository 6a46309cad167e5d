import { type Caller, callerFields } from '@kimberlite/base';
import type { Ports } from '../context/ports.ts';

// The most denials that are logged per caller and second, so that one caller can neither flood the log nor hide
// another's entries.
const denialsMax = 20;
/** The most commands that are logged per caller and second. An admin of all tenants has no limit. */
const commandsMax = 200;
/**
 * The key under which the logged denials of all visitors (callers without a token) are counted together, because anyone
 * can be one. This count is reset every minute instead of every second.
 */
const visitorsKey = 'visitors';
/** Reasons are cut to this length, because they can quote the caller's input. */
const reasonLengthMax = 1_000;

/** Logs admin actions and denials with their caller. */
export class AuditLog {
  private readonly ports: Ports;
  private readonly counts = new Map<string, number>();
  private second = 0;

  constructor(ports: Ports) {
    this.ports = ports;
  }

  route(caller: Caller, route: string): void {
    this.ports.journal.write('info', 'admin action authorized', { ...callerFields(caller), route });
  }

  commands(caller: Caller, all: readonly object[]): void {
    const left = caller.tenantId === 'all' ? all.length : commandsMax - this.count('commands', caller, all.length);
    if (left < 0) return;
    const fields = { commands: all.slice(0, left), ...(left < all.length && { truncated: true }) };
    this.ports.journal.write('info', 'admin action authorized', { ...callerFields(caller), ...fields });
  }

  denial(caller: Caller, reason: string): void {
    const { journal: logger, metrics } = this.ports;
    metrics.count('access_denied_total', 1);
    if (this.count('denials', caller, 1) < denialsMax)
      logger.write('warn', 'access denied', { ...callerFields(caller), reason: reason.slice(0, reasonLengthMax) });
  }

  /** Adds to the caller's current count, and returns its previous value. */
  private count(kind: string, { tenantId, subject, tokenId, isVisitor }: Caller, by: number): number {
    const second = Math.floor(this.ports.clock.read().monotonicUs / 1_000_000);
    if (second !== this.second) {
      const isSameMinute = Math.floor(second / 60) === Math.floor(this.second / 60);
      for (const key of this.counts.keys()) if (key !== visitorsKey || !isSameMinute) this.counts.delete(key);
    }
    this.second = second;
    const key = isVisitor === true ? visitorsKey : `${kind} ${tenantId} ${subject ?? tokenId}`;
    const before = this.counts.get(key) ?? 0;
    this.counts.set(key, before + by);
    return before;
  }
}
