import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Execute } from '@kimberlite/sim';
import type * as FrontEnd from '@kimberlite/sim/front-end';
import type { Reporter } from '@kimberlite/tooling';
import { canaryOf } from './canaries.ts';
import type { LookTask } from './look-into.ts';
import { runOptionsOf } from './run-options.ts';

// Usage: `node failure-process.js ROOT CANARY TASK`. Reports or replays a failed run as `kimberlite sim` does, but with
// the patched build at ROOT.

interface Terminal {
  readonly out: (text: string) => void;
}

const [, , root, id, taskText] = process.argv;
if (root === undefined || id === undefined || taskText === undefined) throw new Error('give ROOT, CANARY and TASK');
const { world } = canaryOf(id);
if (world.type === 'degraded')
  throw new Error(`canary ${id} compares costs between runs, so it has no single run to inspect`);
const task = JSON.parse(taskText) as LookTask;
const built = async (file: string): Promise<unknown> => import(pathToFileURL(join(root, file)).href);
// Importing from ROOT makes this process run the injected bug.
const { executeSeed, replayFailure, reportFailure } = (await built('sim/dist/front-end/index.js')) as typeof FrontEnd;
const { processTerminal } = (await built('packages/cli/dist/terminal.js')) as {
  readonly processTerminal: () => Terminal;
};
const { terminalReporter } = (await built('packages/cli/dist/terminal-reporter.js')) as {
  readonly terminalReporter: (terminal: Terminal) => Reporter;
};

const options = runOptionsOf(world);
const scenario = options.ploy;
// A schedule file does not store the scenario, so it comes from the canary.
const execute: Execute = (seed, of) => executeSeed(seed, scenario === undefined ? of : { ...of, ploy: scenario });
const terminal = processTerminal();
const reporter = terminalReporter(terminal);
const again = `kimberlite sim canaries --only ${id}`;
const replayFile = (file: string): string => `${again} --replay ${file}`;
const paths = { directory: process.cwd(), out: task.out };

async function look(): Promise<0 | 1> {
  if (task.type === 'replay') {
    const { failed, verdict } = replayFailure(reporter, task.file, execute, { ...paths, replayFile });
    for (const text of verdict) terminal.out(`${text}\n`);
    return failed ? 1 : 0;
  }
  const { seed, shrinkSeconds } = task;
  if (execute(seed, options).failure === null) {
    process.stderr.write(`seed ${seed} passes despite the injected bug\n`);
    return 0;
  }
  const run = { seed, options, execute, replay: `${again} --seed ${seed}`, replayFile };
  await reportFailure(reporter, run, { ...paths, shrinkSeconds });
  return 1;
}

process.exitCode = await look();
