import { escapeControls } from '@kimberlite/base';
import type { ApplicationReport } from './summary.ts';
import {
  counted,
  describeRun,
  type Explanation,
  explanationsOf,
  type FaultSpan,
  markSigns,
  stepsCaption,
  type Table,
  tablesOf,
} from './tables.ts';

/** The terminal shows the worst entries, and the beginnings of long texts. The page and the JSON have the rest. */
const rowsMax = 15;
const explanationsMax = 3;
const nameCharactersMax = 56;
const textCharactersMax = 110;
const elsewhere = 'in --report and --json';

function shown(text: string, charactersMax = textCharactersMax): string {
  const characters = Array.from(escapeControls(text));
  return (characters.length > charactersMax ? [...characters.slice(0, charactersMax - 1), '…'] : characters).join('');
}

function tableLines({ columns, rows }: Table): string[] {
  const lines = [
    columns.map(({ title }) => title.toLowerCase()),
    ...rows.slice(0, rowsMax).map(({ cells }) => cells),
  ].map((cells) => cells.map((cell, index) => shown(cell, index === 0 ? nameCharactersMax : textCharactersMax)));
  const pad = (cell: string, index: number): string => {
    const width = Math.max(...lines.map((cells) => cells[index]?.length ?? 0));
    return columns[index]?.isNumber === true ? cell.padStart(width) : cell.padEnd(width);
  };
  const rest = rows.length > rowsMax ? [`and ${rows.length - rowsMax} more, ${elsewhere}`] : [];
  return [...lines.map((cells) => cells.map(pad).join('  ')), ...rest];
}

function explanationLines({ title, message, when, steps }: Explanation): string[] {
  const [timeWidth = 0, actorWidth = 0] = (['time', 'actor'] as const).map((key) =>
    Math.max(0, ...steps.map((step) => step[key].length)),
  );
  const lines = steps.flatMap(({ mark, time, actor, what, outcome, notes }) => {
    const head = `${markSigns[mark]} ${time.padStart(timeWidth)}  ${actor.padEnd(actorWidth)}  `;
    const result = `${' '.repeat(head.length)}→ ${shown(outcome)}${notes && ` · ${notes}`}`;
    return outcome === '' ? head + shown(what) : [head + shown(what), result];
  });
  return [`${title}: ${message}`, when, ...(steps.length === 0 ? [] : [stepsCaption, ...lines])];
}

/**
 * Returns the application's part of the text report. Quoted application text cannot insert line breaks or terminal
 * control codes.
 */
export function describeApplication(application: ApplicationReport, faults: readonly FaultSpan[]): string[] {
  const explanations = explanationsOf(application, faults);
  const omitted = explanations.length - explanationsMax;
  const blocks = [
    [`application: ${describeRun(application)}`],
    ...tablesOf(application).map(tableLines),
    ...explanations.slice(0, explanationsMax).map(explanationLines),
    omitted > 0 ? [`and ${counted(omitted, 'more failed invariant')}, ${elsewhere}`] : [],
    application.warnings.slice(0, rowsMax).map((warning) => `warning: ${warning}`),
    application.warnings.length > rowsMax ? [`and more warnings, ${elsewhere}`] : [],
  ];
  return blocks
    .filter((lines) => lines.length > 0)
    .flatMap((lines) => [...lines.map((line) => `  ${escapeControls(line)}`.trimEnd()), '']);
}
