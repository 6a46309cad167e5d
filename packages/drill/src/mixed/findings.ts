/** The features that a drill checks beside the plain load, each with its own verdict. */
export type KindName = 'transactions' | 'watches' | 'timers' | 'locks' | 'stored data';

export interface KindVerdict {
  readonly kind: KindName;
  /** Number of violated guarantees. */
  readonly violations: number;
  /** Counts of the observed events, by name. */
  readonly seen: Readonly<Record<string, number>>;
  /** Descriptions of the first few violations. */
  readonly problems: readonly string[];
}

/** The most violations that are described for each feature, so that all features fit in one report. */
const problemsMax = 4;

/** Violations of one kind. All are counted, and the first few are described. */
export class Findings {
  readonly kind: KindName;
  private readonly told: string[] = [];
  private violations = 0;

  constructor(kind: KindName) {
    this.kind = kind;
  }

  say(problem: string): void {
    this.violations++;
    if (this.told.length < problemsMax) this.told.push(`${this.kind}: ${problem}`);
  }

  /** `needed` names the counts that must be above zero, or the feature was not tested. */
  verdict(seen: Readonly<Record<string, number>>, needed: readonly string[]): KindVerdict {
    for (const name of needed)
      if ((seen[name] ?? 0) === 0) this.say(`the "${name}" count is 0, so nothing was checked`);
    return { kind: this.kind, violations: this.violations, seen, problems: this.told };
  }
}
