import { existsSync, readdirSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describeReport, DrillError, type DrillReport, type PageSection } from '../index.ts';
import { fail, type Reporter, reportOf, UsageFailure } from '@kimberlite/tooling';
import { WorkloadError } from '../application/record.ts';
import { withoutSecrets } from '../application-report/secrets.ts';
import { planApplication } from './application.ts';
import type { DrillEnvironment } from './environment.ts';
import { aboutOf, type DrillFlags, type DrillName } from './flags.ts';
import { ReportFile, settingsOf } from './report-file.ts';
import { type DrillRun, runOne } from './run-one.ts';
import { describeTested, ignoresEndpoints, nodesFor, type Tested } from './tested.ts';

/** Scenarios whose paths have been checked, so that a mistake is found before any node starts. */
export interface DrillPlan extends Pick<DrillRun, 'application'> {
  readonly names: readonly DrillName[];
  readonly flags: DrillFlags;
  readonly environment: DrillEnvironment;
  readonly out: string | undefined;
  readonly from: string | undefined;
  readonly file: ReportFile | null;
}

export interface DrillControls extends Pick<DrillRun, 'signal' | 'finish'> {
  readonly reporter: Reporter;
  /** Receives each scenario's text report when it ends. */
  readonly onVerdict: (text: string, passed: boolean) => void;
}

export interface DrillResults {
  readonly reports: readonly (DrillReport & { readonly tested: Tested })[];
  /** False if the page of `--report` could not be written. */
  readonly isWritten: boolean;
}

export function planDrills(names: readonly DrillName[], flags: DrillFlags, environment: DrillEnvironment): DrillPlan {
  const out = flags.out === undefined ? undefined : emptyDirectory(resolve(environment.directory, flags.out));
  const from = flags.from === undefined ? undefined : olderCli(resolve(environment.directory, flags.from));
  const settings = settingsOf(environment, names[0] ?? '', flags);
  const file =
    flags.report === undefined ? null : new ReportFile(resolve(environment.directory, flags.report), settings, out);
  const application = environment.project && planApplication(flags, environment.project);
  return { names, flags, environment, out, from, file, application };
}

/** Runs the scenarios in turn and writes the page. */
export async function runDrills(plan: DrillPlan, controls: DrillControls): Promise<DrillResults> {
  const { names, flags, environment, out, from, file, application } = plan;
  const { bin, endpoints, hosts, handOver } = environment;
  const { reporter, signal, finish } = controls;
  const testedBy = (name: DrillName): Tested =>
    endpoints === undefined
      ? { cluster: 'scratch', nodes: nodesFor(name, flags), ignoredEndpoints: ignoresEndpoints(environment, flags) }
      : {
          cluster: 'running',
          endpoints: endpoints.urls,
          ...(hosts && { hosts: hosts.nodes.map(({ host }) => host), isTunnelled: hosts.isTunnelled }),
        };
  const sections: PageSection[] = [];
  const reports: DrillResults['reports'][number][] = [];
  // Overwrite the report at once. If this run is killed, an earlier PASS must not remain, because the application may
  // have changed.
  let unwritten = (application && file?.write(names.map(notRun))) ?? null;
  try {
    for (const name of names) {
      const directory = out !== undefined && flags.all === true ? join(out, name) : out;
      const run = {
        flags,
        bin,
        endpoints,
        hosts,
        handOver,
        from,
        application,
        out: directory,
        onProgress: reporter.note,
        signal,
        finish,
      };
      const { section, failure, isModuleFaulty } = await attempt(controls, name, run, testedBy(name));
      sections.push(section);
      reports.push({ ...documentOf(section), tested: testedBy(name) });
      // Write the page after each scenario, so that a run that is killed leaves the results so far.
      unwritten = file?.write([...sections, ...names.slice(sections.length).map(notRun)]) ?? null;
      if (failure !== null && (flags.all !== true || signal.aborted)) throw failure;
      if (failure !== null) reporter.note(reportOf(failure).message);
      const hasFailedLive = hosts !== undefined && reports.at(-1)?.verdict !== 'pass';
      if (!(hasFailedLive || isModuleFaulty) || reports.length === names.length) continue;
      const reason = isModuleFaulty
        ? 'the workload module is faulty'
        : 'a live cluster gets no more faults after a failure';
      reporter.note(`${reason}; not run: ${names.slice(reports.length).join(', ')}`);
      break;
    }
  } finally {
    if (file !== null)
      reporter.note(unwritten === null ? `report: ${file.path}` : `cannot write the report: ${unwritten}`);
  }
  return { reports, isWritten: unwritten === null };
}

const notRun = (scenario: DrillName): PageSection => ({
  type: 'no-verdict',
  scenario,
  about: aboutOf(scenario),
  reason: 'This scenario had not run when the page was written.',
});

async function attempt(
  { reporter, onVerdict }: DrillControls,
  name: DrillName,
  run: DrillRun,
  tested: Tested,
): Promise<{ readonly section: PageSection; readonly failure: unknown; readonly isModuleFaulty: boolean }> {
  const about = aboutOf(name, run.flags);
  try {
    const { report, timeline, kept } = await runOne(name, run);
    // Add "on a scratch cluster" to the verdict if KIMBERLITE_ENDPOINTS was ignored. The user could otherwise take it
    // for a verdict on their own cluster.
    const where = tested.cluster === 'scratch' && tested.ignoredEndpoints ? 'on a scratch cluster' : undefined;
    const text = `${describeReport(report, where)}\n${describeTested(tested)}`;
    onVerdict(text, report.verdict === 'pass');
    if (kept !== null) reporter.note(kept);
    const isModuleFaulty = typeof report.application?.moduleError === 'string';
    return { section: { type: 'ran', about, report, timeline }, failure: null, isModuleFaulty };
  } catch (error) {
    const failure = failureOf(error, run);
    const isModuleFaulty = error instanceof DrillError && error.cause instanceof WorkloadError;
    return {
      section: { type: 'no-verdict', about, scenario: name, reason: reportOf(failure).message },
      failure,
      isModuleFaulty,
    };
  }
}

function failureOf(error: unknown, { signal, endpoints, application }: DrillRun): unknown {
  const shown = (text: string): string => (application === undefined ? text : withoutSecrets(text));
  if (!signal.aborted) return error instanceof DrillError ? fail('DrillFailed', shown(error.message)) : error;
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

function olderCli(path: string): string {
  if (existsSync(path) && statSync(path).isFile()) return path;
  throw new UsageFailure(`${path} is not a file. Pass --from the bin/kimberlite.js of an older release.`);
}

function emptyDirectory(directory: string): string {
  if (existsSync(directory) && readdirSync(directory).length > 0) {
    throw fail(
      'OutNotEmpty',
      `${directory} is not empty, and a drill needs to create a new cluster.`,
      'Pass a new or empty directory to --out.',
    );
  }
  return directory;
}
