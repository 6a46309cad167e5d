// Runs the steps of a part.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { root } from './checkout.ts';
import { isOnHosts, isUpgrade, type Part, type Step } from './parts.ts';
import { countTests, nothing, oneFailure, type Report, sum, type Total } from './totals.ts';

type Environment = Readonly<Record<string, string | undefined>>;

export const note = (line: string): void => void process.stdout.write(`kimberlite: ${line}\n`);

function failure(what: string): Total {
  note(`${what} FAILED`);
  return oneFailure;
}

/** Whether the command exited with 0. A quiet command's output is printed only if it did not. */
function succeeds([program = '', ...args]: readonly string[], env: Environment, isQuiet = false): boolean {
  const { status, error, stdout, stderr } = spawnSync(program, args, {
    cwd: root,
    env,
    stdio: isQuiet ? 'pipe' : 'inherit',
    maxBuffer: 2 ** 28,
    shell: process.platform === 'win32' && program === 'npm',
  });
  if (error !== undefined) note(`cannot run ${program}: ${error.message}`);
  else if (isQuiet && status !== 0) process.stdout.write(Buffer.concat([stdout, stderr]));
  return status === 0;
}

function vitestFor(files: readonly string[]): string[] {
  const vitest = ['node', 'node_modules/vitest/vitest.mjs', 'run'];
  if (files.some(isUpgrade)) return [...vitest, '--config=test/compat/release/vitest.config.ts', '--reporter=verbose'];
  return [...(files.some(isOnHosts) ? ['test/hosts/lab/workstation.sh'] : []), ...vitest, '--reporter=minimal'];
}

/** Runs Vitest on the build. It counts as a failure if one of `files` does not run. */
export function runTests(files: readonly string[], flags: readonly string[], env: Environment = process.env): Total {
  // The workstation cannot reach the registry, which the builds of earlier releases need.
  const needsReleases = files.some((path) => isOnHosts(path) && path.includes('.long.'));
  if (needsReleases && !succeeds(['node', 'test/hosts/old-release.mjs'], env, true))
    return failure('building the earlier releases');
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-report-'));
  try {
    const path = join(directory, 'report.json');
    const command = [...vitestFor(files), '--reporter=json', `--outputFile.json=${path}`, ...files, ...flags];
    const hasSucceeded = succeeds(command, { ...env, TEST_FROM_BUILD: '1', TEST_PROGRESS: '1' });
    const report: Report = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {};
    const total = countTests(report);
    if (total.failed > 0) return total;
    // An unhandled rejection or a crash of the runner shows only in the exit code.
    if (!hasSucceeded) return sum(total, failure('Vitest'));
    if (files.length > 0 && total.passed === 0) return sum(total, failure('finding a test that is not skipped'));
    const ran = new Set(report.testResults?.map(({ name }) => relative(root, name).replaceAll('\\', '/')));
    const missing = files.filter((file) => !ran.has(file));
    return missing.length === 0 ? total : sum(total, failure(`running ${missing.join(', ')}`));
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

async function canaryIds(): Promise<string[]> {
  const entry = pathToFileURL(join(root, 'sim/canaries/dist/index.js')).href;
  const { canaries }: { canaries: readonly { id: string }[] } = await import(entry);
  return canaries.map(({ id }) => id);
}

async function runStep(step: Step, env: Environment): Promise<Total> {
  switch (step.type) {
    case 'tests':
      // Without a file, Vitest would run all of them.
      return step.files.length === 0 ? failure('finding test files') : runTests(step.files, step.flags ?? [], env);
    case 'command':
      note(`${step.name} …`);
      return succeeds(step.command, env, true) ? nothing : failure(step.name);
    case 'canaries': {
      const only = (await canaryIds()).filter((_, index) => index % step.of === step.index);
      const command = ['node', 'packages/cli/bin/kimberlite.js', 'sim', 'canaries', `--only=${only.join(',')}`];
      return succeeds(command, env) ? { ...nothing, passed: only.length } : failure('the canaries');
    }
  }
}

/** Runs every step, also after one has failed. */
export async function runPart(part: Part): Promise<Total> {
  const { TEST_UPDATE_TIMES, ...inherited } = process.env;
  const env = {
    ...inherited,
    // The record has one time for each file, which is that of its usual run.
    ...(part.env === undefined && part.stage !== 'release' && { TEST_UPDATE_TIMES }),
    ...part.env,
    PATH: `${dirname(process.execPath)}${delimiter}${process.env['PATH']}`,
  };
  let total = nothing;
  for (const step of part.steps) total = sum(total, await runStep(step, env));
  return total;
}
