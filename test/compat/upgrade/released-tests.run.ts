import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { trackConcurrentTests } from '../../support/cleanup.ts';
import { type TemporaryDirectory, temporaryDirectory } from '../../support/files.ts';
import { releases } from '../release/releases.ts';
import { exceptions } from './released-exceptions.ts';
import { problemsOf } from './released-outcomes.ts';
import { copyWithTestsOf, publicTestsOf, runTestFile } from './released-suite.ts';

// A change that edits a test's expectation passes the current tests, but not the release's. Each file is one test here,
// so `-t` selects files.

trackConcurrentTests();

describe.each(releases.filter(({ name }) => name in exceptions))('the own tests of $name', (release) => {
  const files = publicTestsOf(release);
  const listed = exceptions[release.name] ?? [];
  let copy: TemporaryDirectory;

  beforeAll(() => {
    copy = temporaryDirectory({ onDisk: true });
    copyWithTestsOf(release, copy.path);
  });
  afterAll(() => copy?.remove());

  test('every exception names one of the files', () => {
    expect(listed.filter(({ file }) => !files.includes(file))).toEqual([]);
  });

  for (const path of files)
    test.concurrent(path, async () => {
      const problems = problemsOf(
        await runTestFile(copy.path, path),
        listed.filter(({ file }) => file === path),
      );
      if (problems.length > 0) expect.fail(problems.join('\n\n'));
    });
});
