import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { errorMessage, formatSize } from '@kimberlite/base/internal';
import { counted, fail, type Reporter } from '@kimberlite/tooling';
import {
  buildReport,
  type Candidate,
  type Execute,
  type Failure,
  formatEvent,
  formatSchedule,
  isSameFailure,
  optionsOf,
  type PageParts,
  parseRunSchedule,
  type RecordedRun,
  recordRun,
  renderReport,
  type RunOptions,
  type RunResult,
  type Schedule,
  scheduleOf,
  shrink,
  type ShrinkProgress,
  type Shrunk,
  type Size,
  sizeOf,
} from '../index.ts';

/** How many lines of the trace are printed. The trace file has all events. */
const traceLinesPrinted = 30;
/** When this time is up, shrinking keeps the smallest run found so far. */
export const shrinkSecondsDefault = 60;

export interface FailingRun {
  readonly seed: number;
  /** The options with which the seed fails. */
  readonly options: RunOptions;
  readonly execute: Execute;
  /** The command that repeats the run. */
  readonly replay: string;
  /** The command that replays a schedule file. The default is `kimberlite sim --replay`. */
  readonly replayFile?: (file: string) => string;
}

const replayFileDefault = (file: string): string => `kimberlite sim --replay ${file}`;

export interface FailureOptions {
  /** The base of relative paths. */
  readonly directory: string;
  /** Where the files are written. The default is under the system's temporary directory. */
  readonly out?: string | undefined;
  /** How long to search for a smaller failing run. */
  readonly shrinkSeconds?: number | undefined;
  readonly signal?: { readonly aborted: boolean };
}

export interface ReplayOptions {
  /** The base of relative paths. */
  readonly directory: string;
  /** Where the HTML report is written. Without it, there is none. */
  readonly out?: string | undefined;
  readonly replayFile?: (file: string) => string;
}

export interface Replayed {
  readonly failed: boolean;
  readonly verdict: readonly string[];
}

interface Written {
  readonly what: string;
  readonly path: string;
  readonly bytes: number;
}

const sizeText = ({ events, actions, clients, nodes }: Size): string =>
  [counted(events, 'event'), counted(actions, 'fault'), counted(clients, 'client'), counted(nodes, 'node')].join(', ');

/** Reports a failed run, shrinks it, and writes its schedule, trace and HTML reports. */
export async function reportFailure(reporter: Reporter, run: FailingRun, options: FailureOptions): Promise<void> {
  const original = recordRun(run.seed, run.options, run.execute);
  const { failure } = original.result;
  if (failure === null) {
    reporter.note(`seed ${run.seed} passed when repeated: the run is not deterministic`);
    return;
  }
  reporter.note(`seed ${run.seed}: ${failure.kind}: ${failure.message}`);
  reporter.note(`replay: ${run.replay}`);
  reporter.note(`trace ${original.result.traceHash}`);
  // The schedule replaces these four options. The others, such as an injected bug, still apply.
  const { nodes: _nodes, faults: _faults, seconds: _seconds, moves: _moves, ...rest } = run.options;
  const execute: Execute = (seed, pinned) => run.execute(seed, { ...rest, ...pinned });
  const shrunk = await shrinkWithProgress(reporter, original.result, execute, options);
  const smallest = recordRun(shrunk.candidate.seed, optionsOf(shrunk.candidate), execute);
  if (!isSameFailure(failure, smallest.result.failure)) {
    const instead = smallest.result.failure?.kind ?? 'passes';
    reporter.note(
      `replaying the fault schedule gives a different result (${instead}); use the seed to reproduce this failure`,
    );
    printTrace(reporter, original, 'run');
    return printWritten(reporter, [writeTrace(baseOf(run, failure, options), original)]);
  }
  const written = writeAll({ run, failure, original, shrunk, smallest }, options);
  printTrace(reporter, smallest, 'shrunk run');
  const [before, after] = [sizeText(shrunk.original), sizeText(shrunk.size)];
  reporter.note(`shrunk from ${before} to ${after}, in ${shrunk.runs} runs`);
  printWritten(reporter, written.files);
  reporter.note(`replay the shrunk run: ${written.replay}`);
  reporter.note(`trace ${smallest.result.traceHash}`);
}

function printTrace(reporter: Reporter, { events }: RecordedRun, what: string): void {
  const failed = events.findIndex(({ kind }) => kind === 'failure');
  const until = failed === -1 ? events.length : failed + 1;
  const kept = events.slice(Math.max(0, until - traceLinesPrinted), until);
  reporter.note(`the last ${kept.length} of ${until} events of the ${what}:`);
  for (const event of kept) reporter.note(`  ${formatEvent(event)}`);
}

function printWritten(reporter: Reporter, written: readonly Written[]): void {
  for (const { what, path, bytes } of written) {
    reporter.note(`${what}: ${path} (${formatSize(bytes, { unit: 'KiB', round: 'nearest' })})`);
  }
}

async function shrinkWithProgress(
  reporter: Reporter,
  failing: RunResult,
  execute: Execute,
  { signal, shrinkSeconds = shrinkSecondsDefault }: FailureOptions,
): Promise<Shrunk> {
  const startedMs = performance.now();
  const inTime = (): boolean => performance.now() - startedMs < shrinkSeconds * 1000 && signal?.aborted !== true;
  const steps = shrink(failing, execute, inTime);
  for (;;) {
    const step = steps.next();
    if (step.done === true) {
      reporter.endProgress();
      return step.value;
    }
    reporter.progress(() => progressText(step.value));
    // Lets a signal handler run.
    await new Promise<void>((done) => setImmediate(done));
  }
}

const progressText = ({ runs, pass, original, smallest }: ShrinkProgress): string =>
  `shrinking: ${smallest.events} of ${original.events} events, ${smallest.actions} of ${original.actions} faults (run ${runs}, ${pass})`;

interface Everything {
  readonly run: FailingRun;
  /** The original run's failure. */
  readonly failure: Failure;
  readonly original: RecordedRun;
  readonly shrunk: Shrunk;
  readonly smallest: RecordedRun;
}

/** The path of a failure's files, without their extensions. */
function baseOf(run: FailingRun, { kind }: Failure, options: FailureOptions): string {
  const { out } = options;
  const directory = out === undefined ? join(tmpdir(), 'kimberlite-sim') : resolve(options.directory, out);
  mkdirSync(directory, { recursive: true });
  return join(directory, `seed-${run.seed}-${kind}`);
}

const writeTrace = (base: string, { events }: RecordedRun): Written =>
  write('trace', `${base}.txt`, `${events.map(formatEvent).join('\n')}\n`);

function writeAll(
  everything: Everything,
  options: FailureOptions,
): { readonly files: readonly Written[]; readonly replay: string } {
  const { run, original, shrunk, smallest } = everything;
  // The shrunk run's failure has the same kind, but its message may have other numbers.
  const failure = smallest.result.failure ?? everything.failure;
  const name = baseOf(run, failure, options);
  const schedule = scheduleOf({
    candidate: shrunk.candidate,
    failure,
    traceHash: smallest.result.traceHash,
    size: shrunk.size,
    original: { result: original.result, size: shrunk.original },
  });
  const replay = (run.replayFile ?? replayFileDefault)(`${name}.json`);
  const page = loadPage();
  const files = [
    write('schedule', `${name}.json`, formatSchedule(schedule)),
    writeTrace(name, smallest),
    ...(page === null
      ? []
      : [
          write('page', `${name}.html`, pageOf(smallest, replay, schedule, page)),
          write('page of the original run', `${name}-original.html`, pageOf(original, run.replay, schedule, page)),
        ]),
  ];
  return { files, replay };
}

function write(what: string, path: string, content: string): Written {
  const bytes = Buffer.from(content);
  writeFileSync(path, bytes);
  return { what, path, bytes: bytes.length };
}

function pageOf(run: RecordedRun, replay: string, { size, original }: Schedule, page: PageParts): string {
  const { result } = run;
  const [own, shrunk] = [sizeText(sizeOf(result)), sizeText(size)];
  const facts: readonly (readonly [string, string])[] = [
    ['this run', own],
    ['original run', `seed ${original.seed}, ${sizeText(original.size)}`],
    ...(own === shrunk ? [] : [['shrunk to', shrunk] as const]),
    ['calls', `${result.stats.calls}`],
    ['trace', result.traceHash],
  ];
  return renderReport(buildReport({ run, replay, facts }), page);
}

/**
 * Loads the script and style of the HTML report. Returns null if they are missing, as after a build with `tsc` alone.
 */
function loadPage(): PageParts | null {
  const { resolve: find } = createRequire(import.meta.url);
  const read = (name: string): string => readFileSync(find(`@kimberlite/sim/report-page/${name}`), 'utf8');
  try {
    return { script: read('main.js'), style: read('page.css') };
  } catch {
    return null;
  }
}

/** Replays the schedule of a failed run. Returns whether it fails again, and the lines of the verdict. */
export function replayFailure(reporter: Reporter, file: string, execute: Execute, options: ReplayOptions): Replayed {
  const schedule = readSchedule(resolve(options.directory, file));
  const { seed, plan, script, endsWhenCalm, traceHash, failure: expected } = schedule;
  const candidate: Candidate = { seed, plan, script, endsWhenCalm };
  const run = recordRun(seed, optionsOf(candidate), execute);
  const { failure, traceHash: actual } = run.result;
  printTrace(reporter, run, 'shrunk run');
  const page = loadPage();
  if (page !== null && options.out !== undefined) {
    const directory = resolve(options.directory, options.out);
    mkdirSync(directory, { recursive: true });
    const path = join(directory, `seed-${seed}-${expected.kind}.html`);
    const command = (options.replayFile ?? replayFileDefault)(file);
    printWritten(reporter, [write('page', path, pageOf(run, command, schedule, page))]);
  }
  const verdict = [
    failure === null ? '✓ passed' : `✗ ${failure.kind}: ${failure.message}`,
    `trace ${actual}, ${actual === traceHash ? 'the same as' : `not ${traceHash}`} in the file`,
    ...(failure?.kind === expected.kind ? [] : [`the file expects ${expected.kind}: ${expected.message}`]),
  ];
  return { failed: failure !== null, verdict };
}

function readSchedule(path: string): Schedule {
  let json: string;
  try {
    json = readFileSync(path, 'utf8');
  } catch (error) {
    throw fail('NoSchedule', `${path} cannot be read: ${errorMessage(error)}.`);
  }
  const parsed = parseRunSchedule(json);
  if (parsed.ok) return parsed.value;
  throw fail(
    'BadSchedule',
    `${path} is not a valid schedule: ${parsed.error}. Pass the .json file written by a failed run.`,
  );
}
