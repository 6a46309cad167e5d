import type { ApplicationReport } from '../application-report/summary.ts';
import {
  describeRun,
  type Explanation,
  explanationsOf,
  type FaultSpan,
  markSigns,
  stepsCaption,
  type Table,
  tablesOf,
} from '../application-report/tables.ts';
import { type Content, flagged, type Html, html, milliseconds, pairs, table, whole } from './html.ts';

/** The number of rows shown at first. Further rows are folded away. */
const rowsOpenMax = 15;
const explanationsOpenMax = 3;

function folded<T>(items: readonly T[], openMax: number, draw: (some: readonly T[]) => Content): Content {
  if (items.length <= openMax) return draw(items);
  const rest = items.slice(openMax);
  return html`${draw(items.slice(0, openMax))}<details><summary>${whole(rest.length)} more</summary>${draw(rest)}</details>`;
}

function figures({ calls, live, invariants, work }: ApplicationReport): Html {
  const sum = (counts: readonly number[]): string => whole(counts.reduce((a, b) => a + b, 0));
  const longest = (times: readonly number[]): string =>
    times.some((ms) => ms > 0) ? milliseconds(Math.max(...times)) : '–';
  const held = invariants.filter(({ checks, violation }) => checks > 0 && violation === null).length;
  return pairs('figures', [
    ['Invariants held', flagged(held < invariants.length, `${held} of ${invariants.length}`)],
    ['Calls', sum(calls.map((each) => each.calls))],
    ['Refused', sum(calls.map(({ outcomes }) => outcomes.refused))],
    ['Failed', sum(calls.map(({ failed }) => failed))],
    ['Longest wait', longest(calls.map(({ longestWaitMs }) => longestWaitMs))],
    ['Live queries stood still', longest(live.map(({ stoodStillMs }) => stoodStillMs))],
    ['Forced repeats', sum(work.map(({ repeats }) => repeats))],
  ]);
}

function explanation({ title, message, when, steps }: Explanation): Html {
  const items = steps.map(
    ({
      mark,
      time,
      actor,
      what,
      outcome,
      notes,
    }) => html`<li class="${mark}"><b>${markSigns[mark]}</b><span>${time}</span><span>${actor}</span>
<div><code>${what}</code>${outcome && html`<br><code class="quiet">→ ${outcome}</code>`}</div><small class="quiet">${notes}</small></li>`,
  );
  return html`<h3 class="bad">${title}</h3><p><code>${message}</code></p><p>${when}</p>
${steps.length === 0 ? null : html`<p class="quiet">${stepsCaption}</p><ol class="trace">${items}</ol>`}`;
}

function tableOf({ title, columns, rows }: Table): Html {
  const drawn = rows.map(({ cells, isBad }) =>
    cells.map((cell, index) => flagged(isBad && index === cells.length - 1, cell || '–')),
  );
  return html`<h3>${title}</h3>${folded(drawn, rowsOpenMax, (some) => table(title, columns, some))}`;
}

/** The application's part of a scenario's section. */
export function applicationPart(application: ApplicationReport, faults: readonly FaultSpan[]): Html {
  const warnings = (some: readonly string[]): Content =>
    some.length === 0
      ? null
      : html`<ul class="warnings" aria-label="Warnings">${some.map((each) => html`<li>${each}</li>`)}</ul>`;
  return html`<div class="application">${folded(application.warnings, rowsOpenMax, warnings)}
<h3 class="part">The application</h3><p class="quiet">${describeRun(application)}</p>${figures(application)}
${folded(explanationsOf(application, faults), explanationsOpenMax, (some) => some.map(explanation))}${tablesOf(application).map(tableOf)}</div>
<h3 class="part">The cluster</h3><p class="quiet">Measured by the drill's own load, which runs beside the application.</p>`;
}
