import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import type * as Sim from '@kimberlite/sim';
import type { World } from './canary.ts';
import { platformHasher } from '@kimberlite/sim/platform-hasher';
import { canaryOf } from './canaries.ts';
import { costOverLimit } from './degraded.ts';
import { runOptionsOf } from './run-options.ts';

// Entry point of the worker process for one build: `node seed-process.js ROOT CANARY`. It reads one seed per line and
// writes one `SeedVerdict` per line.

export interface SeedVerdict {
  readonly seed: number;
  /** Null: it passed. */
  readonly kind: string | null;
  readonly message: string;
  readonly seconds: number;
}

type Verdict = Pick<SeedVerdict, 'kind' | 'message'>;

function runWorld(sim: typeof Sim, world: World, seed: number): Verdict {
  switch (world.type) {
    case 'ordinary':
    case 'run': {
      const { failure } = sim.runSeed(seed, runOptionsOf(world), platformHasher);
      return { kind: failure?.kind ?? null, message: failure?.message ?? '' };
    }
    case 'degraded': {
      const { nodes, fault } = world;
      const report = sim.compareDegraded({ seed, nodes, fault, delays: 'fixed', hasher: platformHasher });
      const failure = sim.degradedFailure(report);
      const message = failure?.message ?? costOverLimit(report);
      return { kind: failure?.kind ?? (message === null ? null : 'performance'), message: message ?? '' };
    }
  }
}

const [, , root, id] = process.argv;
if (root === undefined || id === undefined)
  throw new Error('expected two arguments: the build directory and the canary id');
const { world } = canaryOf(id);
// Importing from ROOT makes this process run the patched code.
const sim = (await import(pathToFileURL(join(root, 'sim/dist/index.js')).href)) as typeof Sim;
for await (const line of createInterface({ input: process.stdin })) {
  const seed = Number(line);
  const startedMs = performance.now();
  const { kind, message } = runWorld(sim, world, seed);
  const verdict: SeedVerdict = { seed, kind, message, seconds: (performance.now() - startedMs) / 1000 };
  process.stdout.write(`${JSON.stringify(verdict)}\n`);
}
