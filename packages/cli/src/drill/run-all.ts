import { existsSync, readdirSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describeReport, DrillError, type DrillReport, type PageSection } from '@kimberlite/drill';
import { fail, reportOf, UsageFailure } from '@kimberlite/tooling';
import { type Context, endpointsOf, type ExitCode, printJson } from '../context.ts';
import { onSignals } from '../dev/stop-signals.ts';
import { line } from '../terminal.ts';
import { aboutOf, type DrillFlags, type DrillName } from './flags.ts';
import { ReportFile } from './report-file.ts';
import { type DrillRun, runOne } from './run-one.ts';
import { describeTested, ignoresEndpoints, nodesFor, notTested, ownClusterAdvice, type Tested } from './tested.ts';

/** Runs the scenarios in turn, prints their reports and writes the page. */
export async function runAll(context: Context, names: readonly DrillName[], flags: DrillFlags): Promise<ExitCode> {
  const { err, colors } = context.terminal;
  const out = flags.out === undefined ? undefined : emptyDirectory(context, flags.out);
  const from = flags.from === undefined ? undefined : olderCli(context, flags.from);
  const endpoints = flags.endpoints === undefined ? undefined : endpointsOf(context, flags);
  const file = flags.report === undefined ? null : new ReportFile(context, flags.report, names[0] ?? '', flags);
  const { release, ...signals } = listenForStop(context, names, flags);
  if (flags.all === true && from === undefined) line(err, 'rolling-upgrade is skipped, because it needs --from');
  const ignoredEndpoints = ignoresEndpoints(context, flags);
  if (ignoredEndpoints) {
    line(err, colors.yellow(`This drill starts a scratch cluster and does not test ${notTested}.`));
    line(err, colors.yellow(ownClusterAdvice(names)));
  }
  const testedBy = (name: DrillName): Tested =>
    endpoints === undefined
      ? { cluster: 'scratch', nodes: nodesFor(name, flags), ignoredEndpoints }
      : { cluster: 'running', endpoints: endpoints.urls };
  const sections: PageSection[] = [];
  const reports: (DrillReport & { readonly tested: Tested })[] = [];
  let unwritten: string | null = null;
  try {
    for (const name of names) {
      const directory = out !== undefined && flags.all === true ? join(out, name) : out;
      const run = { flags, endpoints, from, out: directory, onProgress: (text: string) => line(err, text), ...signals };
      const { section, failure } = await attempt(context, name, run, testedBy(name));
      sections.push(section);
      reports.push({ ...documentOf(section), tested: testedBy(name) });
      // After each scenario, so that a run that is killed leaves the results so far.
      unwritten = file?.write([...sections, ...names.slice(sections.length).map(notRun)]) ?? null;
      if (failure !== null && (flags.all !== true || signals.signal.aborted)) throw failure;
      if (failure !== null) line(err, reportOf(failure).message);
    }
  } finally {
    release();
    if (file !== null) line(err, unwritten === null ? `report: ${file.path}` : `cannot write the report: ${unwritten}`);
  }
  const failed = reports.filter(({ verdict }) => verdict !== 'pass').map(({ scenario }) => scenario);
  if (flags.json === true) printJson(context, flags.all === true ? reports : reports[0]);
  else if (flags.all === true) {
    const rest = failed.length === 0 ? '' : `; failed or could not run: ${failed.join(', ')}`;
    const where = ignoredEndpoints ? `on scratch clusters, not on ${notTested}` : 'on scratch clusters';
    line(
      context.terminal.out,
      `${reports.length - failed.length} of ${reports.length} scenarios passed ${where}${rest}`,
    );
  }
  return failed.length === 0 && unwritten === null ? 0 : 1;
}

const notRun = (scenario: DrillName): PageSection => ({
  type: 'no-verdict',
  scenario,
  about: aboutOf(scenario),
  reason: 'This scenario had not run when the page was written.',
});

async function attempt(
  { terminal }: Context,
  name: DrillName,
  run: DrillRun,
  tested: Tested,
): Promise<{ readonly section: PageSection; readonly failure: unknown }> {
  const about = aboutOf(name);
  try {
    const { report, timeline, kept } = await runOne(name, run);
    const { green, red } = terminal.colors;
    // The verdict itself is qualified where it could be mistaken for one on the user's cluster.
    const where = tested.cluster === 'scratch' && tested.ignoredEndpoints ? 'on a scratch cluster' : undefined;
    const text = `${describeReport(report, where)}\n${describeTested(tested)}`;
    if (run.flags.json !== true) line(terminal.out, (report.verdict === 'pass' ? green : red)(text));
    if (kept !== null) line(terminal.err, kept);
    return { section: { type: 'ran', about, report, timeline }, failure: null };
  } catch (error) {
    const failure = failureOf(error, run);
    return { section: { type: 'no-verdict', about, scenario: name, reason: reportOf(failure).message }, failure };
  }
}

function failureOf(error: unknown, { signal, endpoints }: DrillRun): unknown {
  if (!signal.aborted) return error instanceof DrillError ? fail('DrillFailed', error.message) : error;
  const rest = endpoints === undefined ? 'its nodes are stopped' : 'the cluster is left running';
  return fail('Interrupted', `The drill was interrupted; ${rest}.`);
}

/** A scenario that could not run has the fields of a failed one, so that scripts can treat all entries alike. */
function documentOf(section: PageSection): DrillReport & { readonly error?: { code: string; message: string } } {
  if (section.type === 'ran') return section.report;
  const { scenario, reason } = section;
  const counts = { acknowledged: 0, notApplied: 0, unknown: 0, lost: 0, duplicated: 0, diverged: 0, probeReads: 0 };
  return {
    scenario,
    verdict: 'fail',
    ...counts,
    linearizable: true,
    problems: [reason],
    writeGapMs: { p50: 0, max: 0 },
    faults: [],
    stateHash: '',
    kinds: [],
    error: { code: 'DrillFailed', message: reason },
  };
}

/** A signal aborts the drill. When the operator causes the faults, the first one, or Enter, ends it with a verdict. */
function listenForStop({ terminal }: Context, names: readonly DrillName[], { command, duration }: DrillFlags) {
  const abort = new AbortController();
  const finish = new AbortController();
  const isManual = names.includes('observe') && command === undefined;
  const letGo = onSignals({
    onStop: () => (isManual ? finish : abort).abort(),
    // An aborted drill kills its nodes at once, so a further signal can only cut a repair command's wait short.
    onKill: () => (command === undefined ? abort.abort() : process.exit(1)),
  });
  // With --duration, stdin is left alone: reading a terminal would suspend a background job.
  const input = isManual && duration === undefined ? process.stdin : null;
  input?.on('data', (chunk: Buffer) => chunk.includes('\n') && finish.abort()).on('error', () => undefined);
  if (isManual) line(terminal.err, `observe: press ${input === null ? '' : 'Enter or '}Ctrl-C to end with a verdict`);
  const release = (): void => {
    letGo();
    input?.destroy();
  };
  return { signal: abort.signal, finish: finish.signal, release };
}

function olderCli(context: Context, given: string): string {
  const path = resolve(context.directory, given);
  if (existsSync(path) && statSync(path).isFile()) return path;
  throw new UsageFailure(`${path} is not a file. Pass --from the bin/kimberlite.js of an older release.`);
}

function emptyDirectory(context: Context, given: string): string {
  const directory = resolve(context.directory, given);
  if (existsSync(directory) && readdirSync(directory).length > 0) {
    throw fail(
      'OutNotEmpty',
      `${directory} is not empty, and a drill needs to create a new cluster.`,
      'Pass a new or empty directory to --out.',
    );
  }
  return directory;
}
