#!/usr/bin/env node
// Stands behind `npm start`, `npm test` and `npm run build` on a machine that has Node and npm and nothing else.
// Only node's own modules here: nothing is installed yet when this runs.
import { currentStamp, pendingWork, readStamp, writeStamp } from './stamp.js';
import { BootstrapError, npmEnvironment, pnpmVersion, root, run } from './tools.js';

function requireNode() {
  if (Number.parseInt(process.versions.node, 10) >= 26) return;
  throw new BootstrapError(
    `Kimberlite needs Node 26 or later; this is ${process.versions.node} (${process.execPath}).`,
    'Install Node 26 from https://nodejs.org and run the same command again.',
  );
}

function install(is) {
  note(`installing dependencies with pnpm ${pnpmVersion} (needs network access) …`);
  // Without a terminal pnpm would otherwise refuse to replace a node_modules of another shape.
  const flags = ['--frozen-lockfile', '--reporter=append-only', '--config.confirmModulesPurge=false'];
  // pnpm would otherwise run the root's `prepare` script, which calls this file again.
  flags.push('--ignore-scripts');
  const code = run('npx', ['--yes', `pnpm@${pnpmVersion}`, 'install', ...flags], { env: npmEnvironment() });
  if (code === 0) {
    // Written down at once: a build that fails is no reason to install again.
    writeStamp(root, { install: is.install, build: '' });
    return;
  }
  throw new BootstrapError(
    `Installing the dependencies failed (npx pnpm@${pnpmVersion} install exited with code ${code}); the reason is above.`,
    'The first start and every change of the lockfile need the npm registry. Check the connection\n' +
      '(`npm ping`; behind a proxy set HTTPS_PROXY, with a mirror set npm_config_registry) and run the command again.',
  );
}

function build() {
  requireNode();
  const is = currentStamp(root);
  const pending = pendingWork(root, readStamp(root), is);
  if (pending.install) install(is);
  if (!pending.build) return;
  note('building …');
  // A build that fails leaves half of its output: what was built before is not there any more.
  writeStamp(root, { install: is.install, build: '' });
  const code = run(process.execPath, ['node_modules/typescript/bin/tsc', '-b'], {});
  // Pages have one script in them, which is bundled once, here: the replay of a log, and a failed run of the simulator.
  const scripts = ['packages/dashboard/bin/build-pages.js', 'sim/bin/build-page.js'];
  if (code !== 0 || scripts.some((script) => run(process.execPath, [script], {}) !== 0)) {
    throw new BootstrapError(
      'The sources do not compile; the errors are above.',
      'Correct them and run the command again.',
    );
  }
  packaging('entry-points');
  // The stamp of before the build: a file that was saved meanwhile is built next time.
  writeStamp(root, is);
}

function packaging(step) {
  if (run(process.execPath, ['packages/packaging/dist/main.js', step], {}) === 0) return;
  throw new BootstrapError(
    `The packaging step ${step} failed; the reason is above.`,
    'Correct it and run the command again.',
  );
}

/** npm runs this before it packs the root, both for `npm pack` and for an install from git. */
function prepare() {
  // `npx kimberlite` in a checkout runs it too, and must not rebuild under a running cluster.
  if (process.env.npm_command === 'exec') return;
  build();
  packaging('prepare');
}

function note(line) {
  process.stderr.write(`kimberlite: ${line}\n`);
}

function main(verb, rest) {
  switch (verb) {
    case 'build':
      build();
      return 0;
    case 'prepare':
      prepare();
      return 0;
    case 'checks':
      build();
      return run(process.execPath, ['test/dist/checks/main.js', ...rest], {});
    default:
      throw new BootstrapError(
        `Unknown step ${verb ?? '(none)'}.`,
        'Use: node packages/cli/bin/bootstrap.js build|prepare|checks',
      );
  }
}

try {
  process.exitCode = main(process.argv[2], process.argv.slice(3));
} catch (error) {
  if (!(error instanceof BootstrapError)) throw error;
  process.stderr.write(`\nkimberlite: ${error.message}\n${error.fix}\n`);
  process.exitCode = 1;
}
