import { backoffMs } from '@kimberlite/base';
import type { Assessment, Finding } from './findings.ts';
import type { Ledger } from './ledger.ts';

/** Multiples of `webhookDelaySeconds`. */
const delays = {
  /** A rolling restart is taken to continue for this long after a node has started. */
  rolling: 2,
  /** The longest that restarts postpone a warning, since a node may be crashing again and again. */
  postponedMax: 10,
  /**
   * If a warning returns within this time of its end, it must be absent twice as long as before to count as ended
   * again.
   */
  relapse: 60,
  endMax: 32,
} as const;

interface Tracked {
  finding: Finding;
  /**
   * How long the warning has been present. Short gaps do not reset this, so a warning that flaps is sent in the end.
   */
  presentMs: number;
  absentMs: number;
  isPresent: boolean;
}

/**
 * Decides when a warning has lasted long enough to be sent, or has been absent long enough to count as resolved. Every
 * node tracks this, so that any can take over the sending.
 */
export class WarningTracker {
  private readonly ledger: Ledger;
  private readonly tracked = new Map<string, Tracked>();
  /**
   * The time since any member last started. Unlike the figure in an assessment, it remembers a node that has since
   * stopped again.
   */
  private sinceRestartMs = 0;

  constructor(ledger: Ledger) {
    this.ledger = ledger;
  }

  observe({ findings, canRuleOut, sinceRestartMs }: Assessment, elapsedMs: number, delayMs: number): void {
    this.sinceRestartMs = Math.min(this.sinceRestartMs + elapsedMs, sinceRestartMs);
    const open = this.ledger.open();
    for (const finding of [...findings, ...open]) {
      if (!this.tracked.has(finding.key))
        this.tracked.set(finding.key, { finding, presentMs: 0, absentMs: 0, isPresent: false });
    }
    for (const [key, each] of this.tracked) {
      const found = findings.find((finding) => finding.key === key);
      const isOpen = open.some((notice) => notice.key === key);
      each.finding = found ?? each.finding;
      each.isPresent = found !== undefined;
      each.presentMs = isOpen ? 0 : each.presentMs + (each.isPresent ? elapsedMs : 0);
      each.absentMs = each.isPresent || (isOpen && !canRuleOut(each.finding)) ? 0 : each.absentMs + elapsedMs;
      if (!isOpen && each.absentMs >= delayMs) this.tracked.delete(key);
    }
  }

  /** Adds the starts and ends that are due to the ledger. Returns whether there were any. */
  record(atMs: number, delayMs: number): boolean {
    const open = this.ledger.open();
    const isRolling = this.sinceRestartMs < delays.rolling * delayMs;
    const due = [...this.tracked].flatMap(([key, { finding, isPresent, presentMs, absentMs }]) => {
      const start = open.find((notice) => notice.key === key);
      if (start !== undefined)
        return absentMs >= backoffMs(delayMs, start.relapses, { maxMs: delayMs * delays.endMax }) ? start : [];
      const waitMs = isRolling && finding.severity !== 'critical' ? delays.postponedMax * delayMs : delayMs;
      if (!isPresent || presentMs < waitMs) return [];
      const end = this.ledger.latest(key);
      return {
        ...finding,
        relapses: end !== undefined && atMs - end.atMs < delays.relapse * delayMs ? end.relapses + 1 : 0,
      };
    });
    for (const notice of due) this.ledger.add({ ...notice, atMs });
    return due.length > 0;
  }
}
