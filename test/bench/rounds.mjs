// Compares systems in alternating rounds, because a shared host changes its speed within minutes.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { median } from '../e2e/fuzz/processes.mjs';

/** CPU times are means over all calls, because a median would leave out the rounds with a checkpoint. */
function summarize(figure, runs) {
  const total = (read) => runs.reduce((sum, run) => sum + read(run), 0);
  if (figure === 'checkpoints') return total((run) => run.checkpoints);
  if (!figure.endsWith('Us')) return median(runs.map((run) => run[figure]));
  return total((run) => run[figure] * run.perSecond) / total((run) => run.perSecond);
}

/**
 * Measures each system once per round, in reverse order every other round. Returns a row per system with a summary of each figure.
 * `ratio` divides the first system's `perSecond` by this one's, round by round.
 */
export async function compareInRounds(systems, rounds, measure) {
  const runs = new Map(systems.map((system) => [system, []]));
  for (let round = 0; round < rounds; round++) {
    for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
      const figures = await measure(system);
      runs.get(system).push(figures);
      process.stderr.write(`round ${round + 1} ${system.name}: ${JSON.stringify(figures)}\n`);
    }
  }
  const rounded = (number) => Number(number.toFixed(2));
  return [...runs].map(([{ name }, own]) => {
    const summary = Object.keys(own[0]).map((figure) => [figure, rounded(summarize(figure, own))]);
    const ratios = own.map(({ perSecond }, round) => runs.get(systems[0])[round].perSecond / perSecond);
    const range = `${rounded(Math.min(...ratios))}–${rounded(Math.max(...ratios))}`;
    return { system: name, ...Object.fromEntries(summary), ratio: rounded(median(ratios)), range };
  });
}

/** Runs a script of this folder, which starts one system in a new directory and answers each message. */
export function startClient(name, script, options, execArgv = process.execArgv) {
  const directory = mkdtempSync(join(resolve(options.directory), 'kimberlite-bench-'));
  const settings = JSON.stringify({ ...options, directory });
  const child = fork(fileURLToPath(new URL(script, import.meta.url)), [settings], { execArgv });
  const kill = () => child.kill();
  process.on('SIGINT', kill).on('SIGTERM', kill);
  const exited = once(child, 'exit').then(() => []);
  return {
    name,
    async ask(message) {
      child.send(message);
      const [answer] = await Promise.race([once(child, 'message'), exited]);
      if (answer === undefined) throw new Error(`the run of ${name} did not finish`);
      return answer;
    },
    /** Has the script check its data. Reports the calls that have failed, and then sets the exit code. */
    async check() {
      for (const [kind, count] of Object.entries(await this.ask('check'))) {
        process.stderr.write(`${name}: ${count} calls failed: ${kind}\n`);
        process.exitCode = 1;
      }
    },
    async stop() {
      kill();
      await exited;
      process.off('SIGINT', kill).off('SIGTERM', kill);
      rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
    },
  };
}
