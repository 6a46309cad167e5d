import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Wrong or lost data, a failed step, a call that failed without a fault, or a resource that kept growing. */
type ProblemKind = 'data' | 'step' | 'call' | 'growth';

/** Collects problems so that the soak can go on, and writes files that outlast the lab. */
export class Report {
  readonly problems = new Set<string>();
  readonly counts: Record<string, number> = {};
  private readonly directory: string;
  /** When the cluster recovered from the last fault. Infinite during a fault. */
  private recoveredAtMs = 0;

  constructor(directory: string) {
    this.directory = directory;
    mkdirSync(directory, { recursive: true });
    for (const file of ['progress.log', 'samples.jsonl', 'verdict.txt']) this.write(file, '');
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.directory, file), text);
  }

  append(file: string, line: string): void {
    appendFileSync(join(this.directory, file), `${line}\n`);
  }

  log(text: string): void {
    this.append('progress.log', `${new Date().toISOString().slice(11, 19)} ${text}`);
  }

  count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  problem(kind: ProblemKind, text: string): void {
    const line = `${kind}: ${text}`;
    if (!this.problems.has(line)) this.log(`PROBLEM ${line}`);
    this.problems.add(line);
  }

  /** Runs a step of the operator, and records its duration or its error. */
  async step(name: string, run: () => Promise<unknown>): Promise<void> {
    const startMs = performance.now();
    try {
      await run();
      this.count(name);
      this.log(`${name}: ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
    } catch (error) {
      this.count(`${name} failed`);
      this.problem('step', `${name}: ${error}`);
    }
  }

  /** Excuses the failure of each call that overlaps `fault`. */
  async excusing(fault: () => Promise<void>): Promise<void> {
    this.recoveredAtMs = Infinity;
    await fault().finally(() => (this.recoveredAtMs = performance.now()));
  }

  /** Runs a client's call, and returns whether it succeeded. */
  async call(name: string, run: () => Promise<unknown>): Promise<boolean> {
    const startMs = performance.now();
    try {
      await run();
      this.count(name);
      return true;
    } catch (error) {
      this.count(`${name} failed`);
      const text = `${name}: ${error.code ?? ''} ${error.message}`;
      if (startMs < this.recoveredAtMs) this.log(`during a fault, ${text}`);
      else this.problem('call', text);
      return false;
    }
  }
}
