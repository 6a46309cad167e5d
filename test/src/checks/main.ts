// The command line behind `npm test`, `.ci/run`, `npm run test:affected` and `npm run release-check`.
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { affectedTests } from './affected.ts';
import { filesUnder, git, readText, root, testFiles } from './checkout.ts';
import { groupOf, type Part, partsNamed, partsOf, UsageError } from './parts.ts';
import { releaseCheck } from './release-check.ts';
import { note, runPart, runTests } from './run.ts';
import { nothing, sum, type Total, totalLine } from './totals.ts';

const print = (line: string): void => void process.stdout.write(`${line}\n`);

function finish(total: Total): number {
  print(`\n${totalLine(total)}`);
  return total.failed > 0 ? 1 : 0;
}

async function timed(part: Part): Promise<Total> {
  const startMs = performance.now();
  note(`part ${part.name} …`);
  const total = await runPart(part);
  note(`part ${part.name} took ${Math.round((performance.now() - startMs) / 1000)} s`);
  return total;
}

async function parts(names: readonly string[]): Promise<number> {
  let total = nothing;
  for (const part of partsNamed(partsOf(testFiles()), names)) total = sum(total, await timed(part));
  return finish(total);
}

function affected(args: string[]): number {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { since: { type: 'string', default: 'HEAD' }, near: { type: 'boolean' }, list: { type: 'boolean' } },
  });
  const changes = (): string[] =>
    [
      git('diff', '-z', '--name-only', '--no-renames', values.since, '--'),
      git('ls-files', '-z', '-o', '--exclude-standard'),
    ]
      .flatMap((names) => names.split('\0'))
      .filter((path) => path !== '');
  const { near, far } = affectedTests(positionals.length > 0 ? positionals : changes(), {
    files: ['packages', 'sim', 'test'].flatMap(filesUnder),
    tests: testFiles().filter((path) => !['release', 'hosts'].includes(groupOf(path))),
    read: readText,
  });
  const rounds = (values.near === true ? [near] : [near, far]).filter((files) => files.length > 0);
  if (values.list === true) {
    for (const path of rounds.flat()) print(path);
    return 0;
  }
  if (rounds.length === 0)
    note(`nothing has changed since ${values.since}; pass --since to compare with another commit`);
  else note(`${near.length} test files are near the change, and it can affect ${far.length} more`);
  let total = nothing;
  for (const files of rounds) if (total.failed === 0) total = sum(total, runTests(files, []));
  return finish(total);
}

function release(args: string[]): Promise<number> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { record: { type: 'string' }, restart: { type: 'boolean', default: false }, minutes: { type: 'string' } },
  });
  const minutes = Number(values.minutes ?? Number.POSITIVE_INFINITY);
  if (!(minutes >= 0)) throw new UsageError(`--minutes must be a number of minutes, not "${values.minutes}".`);
  const all = partsOf(testFiles());
  return releaseCheck(
    {
      parts: all,
      selected: positionals.length > 0 ? partsNamed(all, positionals) : all,
      record: values.record === undefined ? join(root, 'release-check.txt') : resolve(values.record),
      restart: values.restart,
      minutes,
    },
    {
      commit: () => git('rev-parse', 'HEAD'),
      changes: () => git('status', '--porcelain'),
      run: timed,
      nowMs: () => performance.now(),
      print,
    },
  );
}

async function main([verb, ...args]: string[]): Promise<number> {
  switch (verb) {
    case 'test':
      // The arguments are Vitest's, and select among all tests.
      return args.length === 0 ? parts(['quick']) : finish(runTests([], args));
    case 'parts':
      return parts(args);
    case 'list':
      for (const { name, stage } of partsOf(testFiles())) if (args.length === 0 || args.includes(stage)) print(name);
      return 0;
    case 'affected':
      return affected(args);
    case 'release':
      return release(args);
    default:
      throw new UsageError('Pass one of: test [PATH…], parts NAME…, list [STAGE…], affected, release');
  }
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  const isUsage =
    error instanceof UsageError ||
    (error instanceof TypeError && 'code' in error && `${error.code}`.startsWith('ERR_PARSE_ARGS'));
  if (!isUsage) throw error;
  process.stderr.write(`kimberlite: ${error.message}\n`);
  process.exitCode = 2;
}
