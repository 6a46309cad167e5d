import type { Exception } from './released-outcomes.ts';

const pnpmEnvironment: Exception = {
  file: 'packages/cli/test/bootstrap.test.ts',
  test: 'the environment of the package manager keeps registry settings and drops the variables of npm scripts',
  failsWith: 'to deeply equal',
  reason:
    "It pins the build's internals. pnpm 12 needs the registry under a second name, to use the same one as before.",
};

/**
 * By release, its tests that fail against this build. A test belongs here only if it pins something that no program
 * relies on, such as the newest version or a wrong result. For any other, restore the behaviour, or put the change into
 * an edition.
 */
export const exceptions: Readonly<Record<string, readonly Exception[]>> = {
  '0.5.0': [
    pnpmEnvironment,
    {
      file: 'test/e2e/security/run-matrix.test.ts',
      test: 'a run ends with the expiry of its token, unless the SDK can refresh that',
      failsWith: 'waiting until the run has ended',
      reason:
        'It pins a fault: a run that was aborted while a provider answered never recorded the charge. In 0.4.0 it finished.',
    },
    {
      file: 'test/e2e/security/run-matrix.test.ts',
      test: 'a stream sends nothing after the expiry of its token',
      failsWith: "expected [ 'beforeafter', false ]",
      reason:
        'It pins the same fault, which cut admitted downloads. A stream that calls after the expiry is still cut.',
    },
    {
      file: 'test/e2e/backup/restore-cluster.test.ts',
      test: 'a restore to before protocol 5 leaves out later sign-outs, and warns',
      failsWith: 'Object.is equality',
      reason: 'It pins a fault: ended sessions returned. With `--protocol-version-max 4`, the result is as before.',
    },
  ],
  '0.6.0': [pnpmEnvironment],
};
