import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Setup } from '../rig/rig.ts';
import { hostsIn } from './confine-network.ts';
import { applicationPreload } from './repeat-preload.ts';

/** The application's tenant on a scratch cluster. The drill's own load has tenant 1. */
export const scratchTenantId = 2;

const unsuited: Readonly<Record<string, string>> = {
  'noisy-tenant': 'it runs functions of its own',
  'web-flood': 'it runs functions of its own',
  'move-tenant': "it moves only the tenant of the drill's own load",
};

/** Why a scenario cannot run with an application, or null. */
export const whyNoApplication = (scenario: string): string | null => unsuited[scenario] ?? null;

/** The only variables that an application gets from the shell, which may hold the secrets of production. */
const inherited =
  /^(PATH|TZ|LANG|LC_\w+|TMPDIR|TE?MP|SystemRoot|(DY)?LD_LIBRARY_PATH|NODE_(EXTRA_CA_CERTS|COMPILE_CACHE)|KIMBERLITE_NO_FAST_PATHS)$/i;

/** Where the preload notes what each started action did. */
export const runsDirectory = (directory: string): string => join(directory, 'repeats');

/** Adds what an application needs to a scenario's setup. `env` has the variables that its functions see. */
export function withApplication(setup: Setup, env: Readonly<Record<string, string>> = {}): Setup {
  if (setup.functions !== undefined)
    throw new Error('this scenario runs functions of its own; choose another for an application');
  const reserved = Object.keys(env).find((name) => name.startsWith('KIMBERLITE_'));
  if (reserved !== undefined)
    throw new Error(`the workload's env has ${reserved}, which would configure the nodes; rename it`);
  const shell = Object.fromEntries(Object.entries(process.env).filter(([name]) => inherited.test(name)));
  const isolate = (directory: string): NodeJS.ProcessEnv => {
    const preload = join(directory, 'application.cjs');
    mkdirSync(runsDirectory(directory), { recursive: true });
    // Force no repeats with an older build, in which the messages that the preload reads may differ.
    writeFileSync(
      preload,
      applicationPreload(hostsIn(env), setup.startsOlder === true ? null : runsDirectory(directory)),
    );
    const NODE_OPTIONS = `--require ${JSON.stringify(preload)} ${env['NODE_OPTIONS'] ?? ''}`;
    return { ...shell, HOME: directory, ...env, NODE_OPTIONS };
  };
  return {
    ...setup,
    isolate,
    signsTokens: true,
    settings: { ...setup.settings, deploys: 'allow', publicTenants: [scratchTenantId] },
  };
}
