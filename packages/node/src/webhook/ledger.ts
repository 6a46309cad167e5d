import { z } from 'zod';

/**
 * How many start and end notices are kept for one warning. If the warning keeps returning while the webhook is down,
 * its earlier notices are dropped.
 */
const noticesKept = 4;

export const noticeSchema = z.object({
  /** Identifies the warning, whatever its text. */
  key: z.string(),
  /** Counts the warning's notices from 1, so an odd one starts it and an even one ends it. */
  step: z.int().min(1),
  /** Orders the notices of all warnings. */
  sequence: z.int(),
  atMs: z.int().min(0).max(4e15),
  /** How many times in a row the warning has returned soon after its end. */
  relapses: z.int().min(0),
  code: z.string(),
  severity: z.string(),
  replicas: z.array(z.int()).readonly(),
  message: z.string(),
});

export const ledgerSchema = z.array(z.object({ key: z.string(), sentStep: z.int(), notices: z.array(noticeSchema) }));

/** The start or the end of a warning. */
export type Notice = z.output<typeof noticeSchema>;
type Entry = z.output<typeof ledgerSchema>[number];

export const isStart = ({ step }: Notice): boolean => step % 2 === 1;
const lastStep = ({ notices }: Entry): number => notices.at(-1)?.step ?? 0;

/**
 * What the cluster has decided to send, and what the receiver has acknowledged. Steps only grow, so nodes can merge
 * their copies in any order. There is at most one entry for each code and replica.
 */
export class Ledger {
  private readonly byKey = new Map<string, Entry>();

  get entries(): Entry[] {
    return [...this.byKey.values()];
  }

  latest(key: string): Notice | undefined {
    return this.byKey.get(key)?.notices.at(-1);
  }

  /** The starts of the warnings that have not ended. */
  open(): readonly Notice[] {
    return this.entries.flatMap(({ notices }) => notices.slice(-1)).filter(isStart);
  }

  /**
   * The notices that the webhook has not acknowledged, oldest first. A warning's starts and ends still alternate if
   * some were dropped.
   */
  unsent(): readonly Notice[] {
    return this.entries
      .flatMap(({ sentStep, notices }) =>
        notices.filter(({ step }) => step > sentStep).filter(({ step }, i) => i > 0 || (step - sentStep) % 2 === 1),
      )
      .sort((a, b) => a.sequence - b.sequence);
  }

  /** Starts the warning, or ends it if it is open. */
  add(notice: Omit<Notice, 'step' | 'sequence'>): void {
    const entry = this.entry(notice.key);
    const sequence = 1 + Math.max(0, ...this.entries.map(({ notices }) => notices.at(-1)?.sequence ?? 0));
    const added = { ...notice, step: lastStep(entry) + 1, sequence };
    this.merge([{ ...entry, notices: [...entry.notices, added].slice(-noticesKept) }]);
  }

  acknowledge({ key, step }: Notice): void {
    this.merge([{ key, sentStep: step, notices: [] }]);
  }

  /** Merges another node's entries into this ledger. Returns whether anything changed. */
  merge(others: readonly Entry[]): boolean {
    let isChanged = false;
    for (const other of others) {
      const own = this.entry(other.key);
      const { notices } = lastStep(other) > lastStep(own) ? other : own;
      if (notices === own.notices && other.sentStep <= own.sentStep) continue;
      this.byKey.set(own.key, { key: own.key, sentStep: Math.max(own.sentStep, other.sentStep), notices });
      isChanged = true;
    }
    return isChanged;
  }

  private entry(key: string): Entry {
    return this.byKey.get(key) ?? { key, sentStep: 0, notices: [] };
  }
}
