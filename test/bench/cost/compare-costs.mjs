// Runs one load of cost.mjs on several systems, in alternating turns.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { median } from '../../e2e/fuzz/processes.mjs';
import { printProfile } from '../print-profile.mjs';
import { startClient } from '../rounds.mjs';

export const plainSystems = [...(isBuiltin('node:sqlite') ? ['sqlite'] : []), 'maps'];
export const costDefaults = {
  runs: 4,
  turns: 100,
  warmUp: 100,
  rows: 100_000,
  perOp: 0,
  checkpointTurns: 0,
  overlap: false,
  backup: false,
  profile: false,
};

const nodeOptions = ['--single-threaded-gc', '--expose-gc', '--no-warnings'];
const mean = (numbers) => numbers.reduce((sum, each) => sum + each, 0) / numbers.length;
const meanOf = (turns, figure) => mean(turns.map((turn) => turn[figure]));
const rounded = (number, digits) => Number(number.toFixed(digits));

function standardError(numbers) {
  const centre = mean(numbers);
  return Math.sqrt(mean(numbers.map((each) => (each - centre) ** 2)) / (numbers.length - 1));
}

/**
 * Returns a row of figures for each system.
 * @type {(load: string, systems: { name: string, checkout?: string }[], options: typeof costDefaults) => Promise<object[]>}
 */
export async function compareCosts(load, systems, options) {
  const runs = [];
  for (let i = 0; i < options.runs; i++) {
    const run = await measureRun(load, i % 2 === 0 ? systems : systems.toReversed(), options);
    const times = systems.map((system) => meanOf(run.get(system), 'us').toFixed(1));
    process.stderr.write(`${load}, run ${i + 1}: ${times.join(', ')} µs\n`);
    runs.push(run);
  }
  const turnsOf = (system) => runs.flatMap((run) => run.get(system));
  const firstTurns = turnsOf(systems[0]);
  return systems.map((system) => {
    const turns = turnsOf(system);
    const ratios = runs.map((run) => meanOf(run.get(system), 'us') / meanOf(run.get(systems[0]), 'us'));
    return {
      load,
      system: system.name,
      ...Object.fromEntries(Object.keys(turns[0]).map((figure) => [figure, rounded(meanOf(turns, figure), 1)])),
      ofFirst: rounded(mean(ratios), 3),
      ...(runs.length > 1 && { error: rounded(standardError(ratios), 3) }),
      typical: rounded(median(turns.map(({ us }, i) => us / firstTurns[i].us)), 3),
    };
  });
}

/** Starts a process for each system. Returns the figures of its measured turns, by system. */
async function measureRun(load, systems, options) {
  const clients = systems.map((system) => ({
    system,
    turns: [],
    ...startClient(system.name, 'cost/run.mjs', { ...options, ...system, load, directory: tmpdir() }, nodeOptions),
  }));
  const askAll = (message) => Promise.all(clients.map(({ ask }) => ask(message)));
  try {
    shareCore(await askAll('pid'));
    for (let turn = -options.warmUp; turn < options.turns; turn++) {
      if (turn === 0 && options.profile) await askAll('startProfile');
      let expected;
      // The order is fixed within a run, so that no system has two turns in a row and finds its data in the processor's caches.
      for (const { name, ask, turns } of clients) {
        const { answers, figures } = await ask('turn');
        expected ??= answers;
        assert.deepEqual({ [name]: answers }, { [name]: expected });
        if (turn >= 0) turns.push(figures);
      }
    }
    for (const { name, ask } of options.profile ? clients : [])
      printProfile(`${load} on ${name}`, await ask('stopProfile'), { top: 40, within: 'onThread' });
    return new Map(clients.map(({ system, turns }) => [system, turns]));
  } finally {
    await Promise.all(clients.map(({ stop }) => stop()));
  }
}

/** Binds the main threads to this process's current core, because the cores of a virtual host differ in speed from moment to moment. */
function shareCore(pids) {
  const core = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1).split(' ')[36];
  const areBound = pids.every((pid) => spawnSync('taskset', ['-cp', core, String(pid)]).status === 0);
  if (!areBound) process.stderr.write('taskset is missing or has failed, so the figures are noisier\n');
}
