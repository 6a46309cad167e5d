import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeHasher } from '@kimberlite/node';
import { type Execute, parseRunSchedule, runSeed } from '@kimberlite/sim';
import { replayFailure, reportFailure } from '@kimberlite/sim/front-end';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { viewBeforeDurable } from '../../../sim/test/plants.ts';
import { run } from './harness.ts';

// Every seed hits this bug within a hundred events, which keeps the tests quick.
const sick: Execute = (seed, options) => runSeed(seed, { ...options, plants: viewBeforeDurable }, nodeHasher);
const sound: Execute = (seed, options) => runSeed(seed, options, nodeHasher);
const directory = mkdtempSync(join(tmpdir(), 'kimberlite-failure-'));

function collecting() {
  let notes = '';
  const reporter = { note: (text: string) => void (notes += `${text}\n`), progress: () => {}, endProgress: () => {} };
  return { reporter, err: () => notes };
}

afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('a failed run', () => {
  const { reporter, err } = collecting();
  const replay = 'kimberlite sim --seed 7 --runs 1 --nodes 5';
  const base = join(directory, 'left/seed-7-persistence');

  beforeAll(async () => {
    const failing = { seed: 7, options: { nodes: 5, actions: false }, execute: sick, replay };
    await reportFailure(reporter, failing, { directory, out: 'left', shrinkSeconds: 20 });
  });

  test('prints the seed, the command, the last events, and where everything is', () => {
    const text = err();
    expect(text).toMatch(/^seed 7: persistence: replica \d sends /);
    expect(text).toContain(`\nreplay: ${replay}\n`);
    expect(text).toMatch(/the last \d+ of \d+ events of the shrunk run:\n {2}0\.\d{6} /);
    const read = parseRunSchedule(readFileSync(`${base}.json`, 'utf8'));
    const message = read.ok ? read.value.failure.message : '';
    expect(message).toMatch(/^replica \d /);
    // The failure is the last line of the trace that is printed.
    expect(text).toMatch(/ {2}0\.\d{6} failure persistence: .*\nshrunk from \d+ events, /);
    expect(text).toContain(` failure persistence: ${message}\nshrunk from `);
    for (const name of ['.json', '.txt', '.html', '-original.html']) expect(text).toContain(`${base}${name} (`);
  });

  test('writes a smaller run that fails in the same way', () => {
    const read = parseRunSchedule(readFileSync(`${base}.json`, 'utf8'));
    expect(read).toMatchObject({ ok: true, value: { failure: { kind: 'persistence' }, original: { seed: 7 } } });
    if (!read.ok) return;
    const { size, original } = read.value;
    expect(original.size.nodes).toBe(5);
    expect(size.nodes).toBeLessThan(5);
    expect(size.events).toBeLessThan(original.size.events);
  });

  test('writes the whole trace, and pages that name the replay command', () => {
    expect(readdirSync(join(directory, 'left'))).toHaveLength(4);
    const trace = readFileSync(`${base}.txt`, 'utf8').trimEnd().split('\n');
    expect(trace.filter((line) => !/^\d+\.\d{6} [a-z-]+ ./.test(line))).toEqual([]);
    expect(readFileSync(`${base}.html`, 'utf8')).toContain(`<code>kimberlite sim --replay ${base}.json</code>`);
    expect(readFileSync(`${base}-original.html`, 'utf8')).toContain(`<code>${replay}</code>`);
  });

  test('replays from its file with the same trace', () => {
    const again = replayFailure(collecting().reporter, `${base}.json`, sick, { directory, out: 'again' });
    expect(again.failed).toBe(true);
    expect(again.verdict.join('\n')).toMatch(/^✗ persistence: .*\ntrace [0-9a-f]{16}, the same as in the file$/);
    expect(readdirSync(join(directory, 'again'))).toEqual([expect.stringMatching(/^seed-\d+-persistence\.html$/)]);
  });

  test('passes without the bug, and the verdict names the expected failure', () => {
    const fixed = replayFailure(collecting().reporter, `${base}.json`, sound, { directory });
    expect(fixed.failed).toBe(false);
    expect(fixed.verdict.join('\n')).toMatch(
      /^✓ passed\ntrace [0-9a-f]{16}, not [0-9a-f]{16} in the file\nthe file expects persistence/,
    );
  });
});

test('a failure that does not repeat is reported as nondeterministic', async () => {
  const { reporter, err } = collecting();
  const failing = { seed: 1, options: { nodes: 3, seconds: 1, faults: [] }, execute: sound, replay: '' };
  await reportFailure(reporter, failing, { directory, out: 'none' });
  expect(err()).toContain('seed 1 passed when repeated');
});

test('a failure that its schedule does not reproduce is reported with the original trace', async () => {
  const { reporter, err } = collecting();
  const onlyDrawn: Execute = (seed, options) => (options.script === undefined ? sick : sound)(seed, options);
  const failing = { seed: 7, options: { nodes: 3, seconds: 1, faults: [] }, execute: onlyDrawn, replay: '' };
  await reportFailure(reporter, failing, { directory, out: 'drawn', shrinkSeconds: 0 });
  expect(err()).toMatch(/a different result \(passes\); use the seed to reproduce this failure\n/);
  expect(err()).toMatch(/ {2}0\.\d{6} failure persistence: .*\ntrace: .*seed-7-persistence\.txt/);
  expect(readdirSync(join(directory, 'drawn'))).toEqual(['seed-7-persistence.txt']);
});

describe('kimberlite sim --replay', () => {
  test('says which file it cannot read', async () => {
    const { code, err } = await run(['sim', '--replay', 'nothing.json'], { directory });
    expect(code).toBe(1);
    expect(err).toContain(`${join(directory, 'nothing.json')} cannot be read`);
  });

  test('says what is wrong with a file, and where', async () => {
    writeFileSync(join(directory, 'bad.json'), '{"format": "kimberlite-schedule-1", "seed": "x"}');
    const { code, err } = await run(['sim', '--replay', 'bad.json'], { directory });
    expect(code).toBe(1);
    expect(err).toContain('is not a valid schedule: seed is not a whole number');
  });
});
