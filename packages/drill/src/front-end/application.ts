// The flags of a drill whose load is the user's application.
import { randomInt } from 'node:crypto';
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { UsageFailure } from '@kimberlite/tooling';
import { type DrillProject, type WorkloadName, workloads } from '../index.ts';
import type { DrillApplication } from '../scenario.ts';
import { openStage } from '../stage/open-stage.ts';
import { withApplication } from '../stage/scratch-setup.ts';

export interface ApplicationFlags {
  /** A `WorkloadName`, or the path of a workload module. */
  readonly workload: string;
  readonly users?: number;
  readonly seed?: number;
  readonly module?: string;
  readonly site?: string | false;
  readonly include?: string;
  readonly external?: string;
}

/**
 * The calls per second of the drill's own load while an application runs. This rate leaves most of the CPU to the
 * application, but still measures a gap in writes to about 10 ms.
 */
export const rateBesideApplication = 200;
/**
 * The default scenario for an application. Each round has two failovers, which also move the application's code to
 * another process.
 */
export const applicationScenario = 'kill-primary';
/**
 * The default number of rounds on a scratch cluster. With two, the primary role returns to a node that had it before,
 * and the drill stays short.
 */
export const applicationRounds = 2;

const builtIn = ({ workload }: ApplicationFlags): WorkloadName | undefined =>
  workloads.find((name) => name === workload);

export const hasApplication = (flags: ApplicationFlags): boolean => builtIn(flags) === undefined;

/** The drill's own load, which also runs beside an application. */
export const ownWorkload = (flags: ApplicationFlags): WorkloadName => builtIn(flags) ?? 'plain';

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** Throws a `UsageFailure` for a missing module, or for flags that need one. */
export function checkApplication(flags: ApplicationFlags, directory: string): void {
  if (hasApplication(flags)) {
    if (isFile(resolve(directory, flags.workload))) return;
    throw new UsageFailure(
      `Unknown workload "${flags.workload}". Pass --workload ${workloads.join(', ')}, or the file of a workload module.`,
    );
  }
  const names = ['users', 'seed', 'module', 'site', 'include', 'external'] as const;
  const stray = names.find((name) => flags[name] !== undefined);
  if (stray !== undefined)
    throw new UsageFailure(`--${stray} applies only to an application. Pass its workload module to --workload.`);
}

export function planApplication(flags: ApplicationFlags, project: DrillProject): DrillApplication {
  const { users, seed = randomInt(1_000_000) } = flags;
  const { directory } = project;
  return {
    file: resolve(directory, flags.workload),
    project,
    seed,
    ...(users !== undefined && { users }),
    scratchSetup: withApplication,
    openStage: (where) => openStage({ ...where, project }),
  };
}
