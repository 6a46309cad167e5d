import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { affectedTests } from '../src/checks/affected.ts';
import { filesUnder, git, readText, testFiles } from '../src/checks/checkout.ts';
import { partsNamed, partsOf } from '../src/checks/parts.ts';
import { releaseCheck } from '../src/checks/release-check.ts';
import { runTests } from '../src/checks/run.ts';
import { directoryForTest } from '../support/files.ts';

describe('the parts', () => {
  const parts = partsOf(testFiles());
  const filesOf = (some) => some.flatMap(({ steps }) => steps.flatMap((step) => step.files ?? []));

  test('hold every file that looks like a test', () => {
    const held = new Set(filesOf(parts));
    const candidates = git('ls-files', '-co', '--exclude-standard')
      .split('\n')
      .filter((path) => /\.(test|spec|run)\.[cm]?[jt]sx?$/.test(path));
    expect(candidates.filter((path) => !held.has(path))).toEqual([
      // The test of `kimberlite new` runs it in the new project.
      'docs/examples/starter/server/app.test.ts',
      'test/compat/release/make-fixtures.run.ts',
    ]);
  });

  test('have distinct names, and no step without files', () => {
    expect(new Set(parts.map(({ name }) => name)).size).toBe(parts.length);
    expect(parts.filter(({ steps }) => steps.some((step) => step.files?.length === 0))).toEqual([]);
  });

  test('of CI leave out only the long tests and the upgrades', () => {
    const held = new Set(filesOf(parts.filter(({ stage }) => stage !== 'release')));
    expect(testFiles().filter((path) => !held.has(path) && !/\.(long\.test|run)\.ts$/.test(path))).toEqual([]);
  });

  test.for([
    ['push.yml', ['test', 'ci']],
    ['nightly.yml', ['release']],
  ])('are all called by %s', ([workflow, stages]) => {
    const names = [...readText(`.github/workflows/${workflow}`).matchAll(/^ +- part: '?([\w*-]+)'?$/gm)];
    const called = partsNamed(
      parts,
      names.map(([, name]) => name),
    );
    expect(parts.filter((part) => stages.includes(part.stage) && !called.includes(part))).toEqual([]);
  });

  test('are refused by an unknown name', () => {
    expect(() => partsNamed(parts, ['quick', 'quack'])).toThrow('There is no part "quack". Choose from: quick ');
  });

  test('fail if Vitest does not run one of their files', () => {
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(VITEST|TEST_UPDATE)/.test(name)));
    const total = runTests(['test/support/programs.test.ts', 'test/support/programs.ts'], [], env);
    expect(total.passed).toBeGreaterThan(0);
    expect(total.failed).toBe(1);
  });
});

describe('the check of a release', () => {
  const parts = ['a', 'b', 'c'].map((name) => ({ name, stage: 'release', steps: [] }));

  function checkout() {
    const record = join(directoryForTest(), 'record.txt');
    const state = { record, commit: '1'.repeat(40), changes: '', failing: [], ran: [], lines: [], onRun: () => {} };
    const ports = {
      commit: () => state.commit,
      changes: () => state.changes,
      nowMs: () => state.ran.length * 20 * 60_000,
      print: (line) => state.lines.push(line),
      run: async ({ name }) => {
        state.ran.push(name);
        state.onRun();
        return { passed: 5, failed: Number(state.failing.includes(name)), skipped: 0 };
      },
    };
    const check = (options) =>
      releaseCheck({ parts, selected: parts, record, restart: false, minutes: Infinity, ...options }, ports);
    return Object.assign(state, { check });
  }

  test('continues where it stopped, and passes only when every part has', async () => {
    const state = checkout();
    expect(await state.check({ selected: parts.slice(2) })).toBe(3);
    expect(await state.check({ minutes: 15 })).toBe(3);
    expect(state.ran).toEqual(['c', 'a']);
    expect(await state.check()).toBe(0);
    expect(state.ran).toEqual(['c', 'a', 'b']);
    expect(state.lines.at(-1)).toBe(`3 of 3 parts have passed at ${state.commit}`);
  });

  test('stops at a failure, repeats that part, and keeps both results', async () => {
    const state = checkout();
    state.failing = ['b'];
    expect(await state.check()).toBe(1);
    state.failing = [];
    expect(await state.check()).toBe(0);
    expect(state.ran).toEqual(['a', 'b', 'b', 'c']);
    expect(readFileSync(state.record, 'utf8')).toMatch(/ b FAILED in 1200 s, .*\n\w+ b passed in/);
  });

  test('refuses a mixture of commits, unless it restarts', async () => {
    const state = checkout();
    await state.check({ minutes: 1 });
    state.commit = '2'.repeat(40);
    await expect(state.check()).rejects.toThrow(`has results of commit ${'1'.repeat(40)}`);
    expect(await state.check({ restart: true })).toBe(0);
    expect(state.ran).toEqual(['a', 'a', 'b', 'c']);
  });

  test.for([
    ['changes', ' M README.md', 'are not committed'],
    ['commit', '2'.repeat(40), 'The commit changed while a ran'],
  ])('records nothing for a part during which the checkout had other %s', async ([key, value, message]) => {
    const state = checkout();
    const before = state[key];
    state.onRun = () => Object.assign(state, { [key]: value });
    await expect(state.check()).rejects.toThrow(message);
    Object.assign(state, { [key]: before, onRun: () => {} });
    await state.check();
    expect(state.ran).toEqual(['a', 'a', 'b', 'c']);
  });

  test('names a line of the record that is cut off', async () => {
    const state = checkout();
    appendFileSync(state.record, `${state.commit} a passed in 3`);
    await expect(state.check()).rejects.toThrow('Line 1 of');
  });
});

describe('the tests that a change can affect', () => {
  const texts = new Map();
  const read = (path) => texts.get(path) ?? texts.set(path, readText(path)).get(path);
  const sources = { files: ['packages', 'sim', 'test'].flatMap(filesUnder), tests: testFiles(), read };
  const reach = (changed, path) => {
    expect(sources.tests).toContain(path);
    const { near, far } = affectedTests([changed], sources);
    return near.includes(path) ? 'near' : far.includes(path) ? 'far' : 'not';
  };

  test.for([
    ['packages/vsr/src/step.ts', 'packages/vsr/test/walk.slow.test.ts', 'near'],
    ['packages/vsr/src/step.ts', 'packages/host/test/catch-up.test.ts', 'far'],
    ['packages/vsr/src/step.ts', 'test/e2e/smoke/shop.test.ts', 'far'],
    ['packages/vsr/src/step.ts', 'packages/base/test/backoff.test.ts', 'not'],
    ['packages/drill/src/index.ts', 'packages/vsr/test/walk.slow.test.ts', 'not'],
    ['test/support/ports.ts', 'test/e2e/security/tls.test.ts', 'near'],
    ['test/e2e/http/routes-app.mjs', 'test/e2e/http/routes.test.ts', 'near'],
    ['test/e2e/http/routes.test.ts', 'test/e2e/http/routes.test.ts', 'near'],
    ['test/e2e/http/routes.test.ts', 'test/e2e/http/site.test.ts', 'not'],
    ['test/compat/release/fda5609/exports.txt', 'test/compat/release/surface.test.ts', 'near'],
    ['docs/examples/shop/shop.ts', 'test/e2e/smoke/shop.test.ts', 'near'],
    ['docs/guides/sdk.md', 'test/compat/examples/manual.test.ts', 'near'],
    ['docs/guides/sdk.md', 'packages/vsr/test/walk.slow.test.ts', 'not'],
    ['vitest.config.ts', 'packages/base/test/backoff.test.ts', 'far'],
  ])('%s and %s: %s', ([changed, path, expected]) => {
    expect(reach(changed, path)).toBe(expected);
  });
});
