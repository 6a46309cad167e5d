import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import type { JsonTestResults } from 'vitest/node';
import { cronInMonths } from '../../support/calendar.ts';
import { repository } from '../../support/files.ts';
import { startProcess } from '../../support/process.ts';
import type { Release } from '../release/releases.ts';
import type { Outcome } from './released-outcomes.ts';

// Runs the tests of a release, as git has them, in a copy of this build.

/**
 * The packages that users import or run, and the subjects in which end-to-end tests act as applications and operators.
 */
const publicFolders =
  /^(packages\/(cli|client|functions|machine|testing)\/test|test\/e2e\/(backup|cli|functions|http|machine|move|security|time|watch))\//;
/** Not `.slow`, `.long`, `.alone` or `.mock`. */
const ordinaryTest = /\/[\w-]+\.test\.ts$/;
/** A module behind a package's entry point, a package of the core, or the check of a package's layout. */
const internalImport =
  /from '(.*\/src\/(?!([\w-]+\/)?index\.ts)|@kimberlite\/(language|kernel|vsr|log|wire|adapter|host)\b|.*\/support\/layers)/;
/** These lie elsewhere or borrow an internal helper, but are the main tests of a public feature. */
const alsoPublic = [
  'packages/better-auth/test/ending-access.test.ts',
  'packages/better-auth/test/secrets.test.ts',
  'packages/better-auth/test/sign-in.test.ts',
  'packages/better-auth/test/visitors.test.ts',
  'test/e2e/backup/follow.test.ts',
  'test/e2e/backup/later-history.test.ts',
  'test/e2e/backup/recovery.test.ts',
  'test/e2e/backup/restore-cluster.test.ts',
  'test/e2e/functions/deploy.test.ts',
  'test/e2e/functions/withdraw.test.ts',
  'test/e2e/http/http-api.test.ts',
  'test/e2e/security/callers.test.ts',
  'test/e2e/security/run-matrix.test.ts',
];

/** What the copy takes from the release. The manifests stay, because they describe what is installed. */
const testCode = /^((packages\/[\w-]+|sim)\/test\/|test\/(e2e|support|compat)\/|vitest\.config\.ts$)/;

/** Fixed dates that would make a release's test fail when they come. The copy gets dates relative to today instead. */
const fixedDates = [
  ['test/e2e/watch/messages-timers.test.ts', "new Date('2030-01-01T00:00Z')", 'new Date(Date.now() + 86_400_000)'],
  ['packages/cli/test/tenant-timers.test.ts', '0 3 29 2 *', cronInMonths(6)],
  ['test/e2e/functions/deploy.test.ts', '0 0 1 7 *', cronInMonths(6)],
] as const;

/** Internal helpers that a release's test imports, and that have moved since. The copy gets their present paths. */
const movedHelpers = [
  ['test/e2e/security/callers.test.ts', 'src/runtime/run-caller.ts', 'src/runtime/callers/run-caller.ts'],
  ['packages/cli/test/bootstrap.test.ts', '../bin/run-tests.js', '../../../test/dist/checks/totals.js'],
  [
    'test/e2e/functions/lazy-bodies-process.mjs',
    /\{ unreadTextOf \}(.*)lazy-response/,
    '{ unreadResponseOf as unreadTextOf }$1text-response',
  ],
] as const;

/** Folders that have moved from the node to the applications' runtime. The copy gets their present paths too. */
const movedFolders = /\bnode(?=\/(src|dist)\/(actions|containment|functions|modules|releases|secrets|site)\/)/g;

/** Races that a release's test loses now and then. The copy gets the present test's remedy. */
const races = [
  [
    'packages/testing/test/sign-in.test.ts',
    "const calls = [api.revoke({ session: 'racing' })",
    'await api.write({}, { token });\n$&',
  ],
] as const;

/** Vitest 5 has an option in place of this modifier. */
const sequentialTests = /\b(it|describe)\.sequential\((.*), (?=(async )?\(\) => \{$)/gm;

/** Numbers that stand for the newest protocol version. The copy gets that of this build. */
const newestVersions = [
  [
    'test/e2e/backup/restore-cluster.test.ts',
    'untilVersion(restored.node, 6)',
    `untilVersion(restored.node, ${protocolVersion})`,
  ],
] as const;

const git = (...args: string[]): string[] =>
  execFileSync('git', args, { cwd: repository, encoding: 'utf8', maxBuffer: 2 ** 26 })
    .trimEnd()
    .split('\n');

/**
 * The files of a release that test public behaviour: ordinary tests in the public folders, which import nothing
 * internal.
 */
export function publicTestsOf({ commit }: Release): string[] {
  const isInternal = (path: string): boolean =>
    git('show', `${commit}:${path}`).some((line) => internalImport.test(line));
  return git('ls-tree', '-r', '--name-only', commit).filter(
    (path) => alsoPublic.includes(path) || (publicFolders.test(path) && ordinaryTest.test(path) && !isInternal(path)),
  );
}

/**
 * Copies this built checkout to `root`, and replaces its tests, their kit and their configuration with the release's.
 */
export function copyWithTestsOf({ commit }: Release, root: string): void {
  // The packages link to each other by relative paths, so in the copy they find the copies.
  const copy = (path: string): void =>
    cpSync(join(repository, path), join(root, path), { recursive: true, verbatimSymlinks: true });
  for (const name of new Set(['dist', ...git('ls-files').map((path) => path.replace(/\/.*/, ''))])) copy(name);
  mkdirSync(join(root, 'node_modules'));
  for (const name of readdirSync(join(repository, 'node_modules'))) {
    const path = join('node_modules', name);
    if (name === '.pnpm') symlinkSync(join(repository, path), join(root, path));
    else if (!name.startsWith('.vite')) copy(path);
  }
  const testFiles = git('ls-tree', '-r', '--name-only', commit).filter((path) => testCode.test(path));
  const replaced = new Set(testFiles.flatMap((path) => testCode.exec(path)?.[0] ?? []));
  for (const path of replaced) rmSync(join(root, path), { recursive: true, force: true });
  const archive = join(root, 'tests.tar');
  git('archive', '--output', archive, commit, ...replaced);
  execFileSync('tar', ['-xf', archive, '-C', root]);
  for (const [file, released, present] of [...fixedDates, ...movedHelpers, ...races, ...newestVersions]) {
    const path = join(root, file);
    if (existsSync(path)) writeFileSync(path, readFileSync(path, 'utf8').replace(released, present));
  }
  for (const file of testFiles.filter((path) => /\.(ts|mjs)$/.test(path))) {
    const path = join(root, file);
    const text = readFileSync(path, 'utf8').replace(movedFolders, 'app-runtime');
    writeFileSync(path, text.replace(sequentialTests, '$1($2, { concurrent: false }, '));
  }
}

/**
 * Runs one file of the copy. A failure outside its tests, such as a failed import, is an outcome with an empty name.
 */
export async function runTestFile(root: string, path: string): Promise<Outcome[]> {
  const report = join(root, `${path}.json`);
  const vitest = startProcess(
    process.execPath,
    ['node_modules/vitest/vitest.mjs', 'run', path, '--reporter=dot', '--reporter=json', `--outputFile.json=${report}`],
    { cwd: root, env: { TEST_FROM_BUILD: '1', TEST_PART: 'all', CI: '1' } },
  );
  const { code } = await vitest.ended;
  const output = vitest.out + vitest.err;
  const { testResults = [] }: Partial<JsonTestResults> = existsSync(report)
    ? JSON.parse(readFileSync(report, 'utf8'))
    : {};
  const outcomes = testResults.flatMap(({ assertionResults }) =>
    assertionResults.map(({ fullName, status, failureMessages }) => ({
      name: fullName,
      status,
      message: (failureMessages ?? []).join('\n'),
    })),
  );
  // The report has neither unhandled errors nor those of a suite's hooks.
  const isExplained =
    outcomes.some(({ status }) => status === 'failed') && !/Unhandled Errors|Failed Suites/.test(output);
  return code === 0 || isExplained ? outcomes : [...outcomes, { name: '', status: 'failed', message: output }];
}
