import { relative } from 'node:path';
import type { Reporter, TestModule, TestSpecification } from 'vitest/node';
import { fileRuns } from './measured-pool.ts';

const lineEveryMs = 15_000;

/** Adds to Vitest's `minimal` reporter, which prints only failures and a summary. */
export class Progress implements Reporter {
  private files = 0;
  private ended = 0;
  private failed = 0;
  private readonly startMs = performance.now();
  private printedMs = this.startMs;

  onTestRunStart(specifications: readonly TestSpecification[]): void {
    this.files = specifications.length;
  }

  onTestModuleEnd(module: TestModule): void {
    this.ended += 1;
    if (module.state() === 'failed') this.failed += 1;
    const nowMs = performance.now();
    if (nowMs - this.printedMs < lineEveryMs) return;
    this.printedMs = nowMs;
    const seconds = Math.round((nowMs - this.startMs) / 1000);
    const failures = this.failed > 0 ? `, ${this.failed} failed` : '';
    process.stdout.write(`kimberlite: ${this.ended} of ${this.files} files after ${seconds} s${failures}\n`);
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    for (const { moduleId } of modules.filter((module) => module.state() === 'failed')) {
      const output = fileRuns.get(moduleId)?.output ?? '';
      if (output !== '') process.stdout.write(`Output of ${relative('.', moduleId)}:\n${output}\n`);
    }
    const cpuSeconds = [...fileRuns.values()].reduce((sum, run) => sum + run.cpuSeconds, 0);
    if (cpuSeconds > 0) process.stdout.write(`kimberlite: the files took ${Math.round(cpuSeconds)} s of CPU time\n`);
  }
}
