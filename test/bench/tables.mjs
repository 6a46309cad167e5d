// Measures the figures of docs/performance.md and of the README at one commit, and writes them there. Linux only.
//
//   npm run bench -- tables [--record FILE] [--small] [--only NAME,NAME]
//
// It runs the benchmarks of tables/sections.mjs one after another, and changes no page until all have succeeded. It needs root for
// the test hosts, and the programs that "Benchmarks" in docs/performance.md lists.
//
// --record  Keeps each benchmark's result, so that a run that was interrupted can continue. Results of other code, arguments or
//           hardware are measured again. Default: node_modules/.cache/performance.json.
// --small   Uses little data and time, to try the command. It prints the tables instead of writing them; their figures mean nothing.
// --only    Measures these benchmarks, even if they are recorded. The others come from the record; without them, no page changes.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { thisBuild } from './builds.mjs';
import { refuse } from './refuse.mjs';
import { withFigures } from './tables/markdown.mjs';
import { findPrograms } from './tables/programs.mjs';
import { benchmarks, blocksOf, commandOf, pages } from './tables/sections.mjs';

const root = thisBuild.checkout;
const options = readArguments({ record: join(root, 'node_modules/.cache/performance.json'), small: false, only: '' });
const only = options.only.split(',').filter(Boolean);
for (const name of only)
  if (!Object.hasOwn(benchmarks, name))
    refuse(`unknown benchmark ${name}; known: ${Object.keys(benchmarks).join(', ')}`);

// The pages may change between two runs, and after the last one.
const code = ['--', '.', ':!*.md'];
/** @type {(...words: string[]) => string} */
const git = (...words) => execFileSync('git', words, { cwd: root, encoding: 'utf8' }).trim();

/** @type {() => string} */
function currentCommit() {
  if (options.small) return 'none';
  const changes = git('status', '--porcelain', ...code);
  if (changes !== '') refuse(`The figures hold for a commit, but these changes are not committed:\n${changes}`);
  return git('log', '-1', '--format=%H', ...code).slice(0, 8);
}

const { versions, missing } = findPrograms();
if (missing.length > 0) refuse(`The benchmarks need ${missing.join(', ')}. See "Benchmarks" in docs/performance.md.`);
const conditions = {
  commit: currentCommit(),
  host: `${cpus().length} cores (${cpus()[0].model.trim()}) and ${Math.round(totalmem() / 2 ** 30)} GiB`,
  programs: [`Node ${process.versions.node}`, ...versions].join(', '),
};

/** @type {() => Record<string, unknown>} */
function readRecord() {
  if (!existsSync(options.record)) return {};
  try {
    const { results } = JSON.parse(readFileSync(options.record, 'utf8').trim());
    if (results?.constructor === Object) return results;
  } catch {
    // Refused below, like JSON of another shape.
  }
  return refuse(`${options.record} is not a record of results. Delete it, or name another file with --record.`);
}

/**
 * Returns the JSON in the last line that the benchmark prints, or undefined if it fails.
 * @type {(words: string[]) => unknown}
 */
function measure(words) {
  const main = fileURLToPath(new URL('main.mjs', import.meta.url));
  const { status, signal, stdout } = spawnSync(process.execPath, [main, ...words, '--json'], {
    stdio: ['ignore', 'pipe', 'inherit'],
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  });
  if (signal !== null) refuse(`${words[0]} was ended by ${signal}`);
  if (currentCommit() !== conditions.commit) refuse(`The commit changed while ${words[0]} ran.`);
  return status === 0 ? JSON.parse(stdout.trim().split('\n').at(-1)) : undefined;
}

const record = readRecord();
const results = {};
for (const name of Object.keys(benchmarks)) {
  const words = commandOf(name, options.small);
  const key = [...Object.values(conditions), ...words].join(' ');
  if (only.length > 0 ? only.includes(name) : record[key] === undefined) {
    process.stderr.write(`\nmeasuring ${words.join(' ')}\n`);
    record[key] = measure(words);
    mkdirSync(dirname(options.record), { recursive: true });
    writeFileSync(options.record, JSON.stringify({ results: record }));
  }
  results[name] = record[key];
}

const absent = Object.keys(results).filter((name) => results[name] === undefined);
if (absent.length > 0) {
  process.stderr.write(`No page has changed, because there is no result of ${absent.join(', ')}. Run this again.\n`);
  process.exit(1);
}
const blocks = blocksOf(results, conditions);
if (options.small) process.stdout.write(`${Object.values(blocks).join('\n\n')}\n`);
else {
  const paths = pages.map((page) => join(root, page));
  const texts = paths.map((path) => withFigures(readFileSync(path, 'utf8'), blocks));
  for (const [i, path] of paths.entries()) writeFileSync(path, texts[i]);
  process.stdout.write(`Wrote ${pages.join(' and ')}. Check that the text around the tables still agrees with them.\n`);
}
