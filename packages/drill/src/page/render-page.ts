import { type CheckedReport, describeStates } from '../report.ts';
import { applicationPart } from './application.ts';
import { charts, type NumberedFault } from './charts.ts';
import { type Content, flagged, type Html, html, milliseconds, pairs, seconds, table, whole } from './html.ts';
import { style } from './style.ts';
import type { Timeline } from './timeline.ts';

/** One scenario's result. */
export type PageSection = { readonly about: string } & (
  | { readonly type: 'ran'; readonly report: CheckedReport; readonly timeline: Timeline | null }
  | { readonly type: 'no-verdict'; readonly scenario: string; readonly reason: string }
);

/** The result of a drill that runs no load, such as `restore`. */
export interface CheckedSection {
  readonly type: 'checked';
  readonly scenario: string;
  readonly about: string;
  readonly verdict: 'pass' | 'fail';
  readonly problems: readonly string[];
  readonly figures: readonly { readonly label: string; readonly value: string; readonly isBad?: boolean }[];
  readonly checks: readonly {
    readonly name: string;
    readonly result: 'pass' | 'fail' | 'skipped';
    readonly detail: string;
  }[];
}

type Section = PageSection | CheckedSection;

export interface Page {
  /** How the drill was run, as labels and values. */
  readonly settings: readonly (readonly [label: string, value: string])[];
  readonly sections: readonly Section[];
}

/** The most faults that the page lists. If there are more, it shows those with the longest write gaps. */
export const faultsShownMax = 100;

/** The page has no script and loads nothing. */
const policy = "default-src 'none'; style-src 'unsafe-inline'; img-src data:";

type Result = 'pass' | 'fail' | 'no verdict';

const nameOf = (section: Section): string => (section.type === 'ran' ? section.report.scenario : section.scenario);
const resultOf = (section: Section): Result =>
  section.type === 'no-verdict' ? 'no verdict' : (section.type === 'ran' ? section.report : section).verdict;
const badge = (result: Result): Html =>
  html`<span class="verdict${result === 'pass' ? ' pass' : ''}">${result.toUpperCase()}</span>`;
const problemList = (problems: readonly string[]): Content =>
  problems.length === 0
    ? null
    : html`<ul class="problems" aria-label="Problems">${problems.map((problem) => html`<li>${problem}</li>`)}</ul>`;

function gapCell(gapMs: number, longestMs: number, { objective }: CheckedReport): Content {
  const bar = html`<span class="bar"><i style="width:${((100 * gapMs) / Math.max(1, longestMs)).toFixed(1)}%"></i></span>`;
  return flagged(objective !== undefined && gapMs > objective.maxGapMs, [milliseconds(gapMs), bar]);
}

function figures(report: CheckedReport, timeline: Timeline | null): Html {
  const { lost, duplicated, linearizable, diverged, writeGapMs, objective } = report;
  const gap = (gapMs: number): string => (report.faults.length === 0 ? '–' : milliseconds(gapMs));
  const entries: [string, Content][] = [
    ['Acknowledged', whole(report.acknowledged)],
    ['Lost', flagged(lost > 0, whole(lost))],
    ['Duplicated', flagged(duplicated > 0, whole(duplicated))],
    ['Linearizable', flagged(!linearizable, linearizable ? 'yes' : 'no')],
    ['State hashes', flagged(diverged > 0, describeStates(report))],
    ['View changes', timeline === null ? '–' : whole(timeline.viewChanges)],
    ['Median gap', gap(writeGapMs.p50)],
    ['Worst gap', gap(writeGapMs.max)],
  ];
  if (objective !== undefined) {
    const { isMet, maxGapMs, longestGapMs } = objective;
    const result = `${isMet ? 'met' : 'missed'}: ${milliseconds(Math.ceil(longestGapMs))}`;
    entries.push([`Objective of ${whole(maxGapMs)} ms`, flagged(!isMet, result)]);
  }
  return pairs('figures', entries);
}

function shownFaults({ faults }: CheckedReport): NumberedFault[] {
  return faults
    .map((fault, index) => ({ number: index + 1, ...fault }))
    .sort((a, b) => b.writeGapMs - a.writeGapMs)
    .slice(0, faultsShownMax)
    .sort((a, b) => a.number - b.number);
}

function faultTable(report: CheckedReport, faults: readonly NumberedFault[], origin: number): Html {
  if (faults.length === 0) return html`<p class="quiet">No fault was recorded.</p>`;
  const columns = [
    { title: 'Fault' },
    { title: 'Nodes', isNumber: true },
    { title: 'At', isNumber: true },
    { title: 'Lasted', isNumber: true },
    { title: 'Write gap', isNumber: true },
    { title: 'Evidence' },
  ];
  const rows = faults.map(({ number, kind, replicas, startedAt, endedAt, writeGapMs, evidence }) => [
    `#${number} ${kind}`,
    replicas.join(', ') || '–',
    seconds(startedAt - origin),
    seconds(endedAt - startedAt),
    gapCell(writeGapMs, report.writeGapMs.max, report),
    evidence,
  ]);
  const total = report.faults.length;
  const note = html`<p class="quiet">The ${faults.length} longest gaps of ${whole(total)} faults are shown.</p>`;
  return html`${total > faults.length ? note : null}${table('Write gap per fault', columns, rows)}`;
}

function errorTable({ errors }: Timeline): Html {
  if (errors.length === 0) return html`<p class="quiet">No call failed.</p>`;
  const columns = [
    { title: 'Outcome' },
    { title: 'Code' },
    { title: 'Calls', isNumber: true },
    { title: 'First message' },
  ];
  const rows = errors.map(({ call, outcome, code, count, example }) => [
    call === 'read' ? 'read failed' : `write ${outcome === 'unknown' ? 'unknown' : 'not applied'}`,
    code ?? '–',
    whole(count),
    example,
  ]);
  return table('Errors by outcome', columns, rows);
}

function workloadTable({ kinds }: CheckedReport): Content {
  if (kinds.length === 0) return null;
  const rows = kinds.map(({ kind, violations, seen }) => [
    kind,
    flagged(violations > 0, whole(violations)),
    Object.entries(seen)
      .map(([name, count]) => `${name} ${whole(count)}`)
      .join(' · '),
  ]);
  const columns = [{ title: 'Feature' }, { title: 'Violations', isNumber: true }, { title: 'Checked' }];
  return html`<h3>Further checks</h3>${table('Further checks', columns, rows)}`;
}

function details(report: CheckedReport, timeline: Timeline | null): Html {
  const faults = shownFaults(report);
  return html`${problemList(report.problems)}${report.application === undefined ? null : applicationPart(report.application, report.faults)}
${figures(report, timeline)}
${timeline && charts(timeline, faults)}
<h3>Write gap per fault</h3>
<p class="quiet">The gap is the longest time in which no client had a write acknowledged.</p>
${faultTable(report, faults, timeline?.from ?? 0)}
${timeline && html`<h3>Errors by outcome</h3>${errorTable(timeline)}`}${workloadTable(report)}`;
}

function checkList(section: CheckedSection): Content {
  const entries = section.figures.map(({ label, value, isBad = false }) => [label, flagged(isBad, value)] as const);
  const rows = section.checks.map(({ name, result, detail }) => [name, flagged(result === 'fail', result), detail]);
  return [
    problemList(section.problems),
    entries.length === 0 ? null : pairs('figures', entries),
    rows.length === 0 ? null : table('Checks', [{ title: 'Check' }, { title: 'Result' }, { title: 'Detail' }], rows),
  ];
}

function bodyOf(section: Section): Content {
  if (section.type === 'no-verdict') return problemList([section.reason]);
  return section.type === 'ran' ? details(section.report, section.timeline) : checkList(section);
}

function sectionOf(section: Section, index: number): Html {
  return html`<section id="drill-${index}" aria-labelledby="title-${index}">
<h2 id="title-${index}">${nameOf(section)} ${badge(resultOf(section))}</h2>
<p class="quiet">${section.about.replace(/^./, (first) => first.toUpperCase())}.</p>
${bodyOf(section)}
</section>\n`;
}

function summary(sections: readonly Section[]): Html {
  const reports = sections.flatMap((section) => (section.type === 'ran' ? [section.report] : []));
  const longestMs = Math.max(0, ...reports.map(({ writeGapMs }) => writeGapMs.max));
  const counts = ['Faults', 'Acknowledged', 'Failed calls', 'Median gap', 'Worst gap'];
  const columns = [{ title: 'Scenario' }, { title: 'Verdict' }, ...counts.map((title) => ({ title, isNumber: true }))];
  const rows = sections.map((section, index) => {
    const first = [html`<a href="#drill-${index}">${nameOf(section)}</a>`, badge(resultOf(section))];
    if (section.type !== 'ran') return [...first, ...counts.map(() => '–')];
    const { faults, acknowledged, notApplied, unknown, writeGapMs, application } = section.report;
    const failed = (application?.calls ?? []).reduce((sum, each) => sum + each.failed, notApplied + unknown);
    const gaps = [milliseconds(writeGapMs.p50), gapCell(writeGapMs.max, longestMs, section.report)];
    const totals = [faults.length, acknowledged, failed].map(whole);
    return [...first, ...totals, ...(faults.length === 0 ? ['–', '–'] : gaps)];
  });
  const passed = sections.filter((section) => resultOf(section) === 'pass').length;
  return html`<section aria-labelledby="summary"><h2 id="summary">${passed} of ${sections.length} scenarios passed</h2>
${table('Summary', columns, rows)}</section>\n`;
}

/** Renders the results of one or more drills as an HTML page that needs no other file. */
export function renderPage({ settings, sections }: Page): string {
  const results = sections.map(resultOf);
  const result = (['fail', 'no verdict'] as const).find((each) => results.includes(each)) ?? 'pass';
  const subject = sections.length === 1 ? sections.map(nameOf) : `${sections.length} scenarios`;
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<title>${result.toUpperCase()}: ${subject} · Kimberlite drill</title>
<link rel="icon" href="data:,">
<style>${style}</style>
</head>
<body>
<header><h1>Kimberlite drill report ${sections.length > 1 ? badge(result) : null}</h1>
${pairs('settings', settings)}</header>
<main>
${sections.length > 1 ? summary(sections) : null}${sections.map(sectionOf)}</main>
</body>
</html>
`.markup;
}
