import { epochOf, escapeControls, viewInEpoch } from '@kimberlite/base';
import type { Colors } from '../terminal.ts';

/** The log levels, with the numbers that pino gives them. */
const levels: ReadonlyMap<unknown, number> = new Map([
  ['trace', 10],
  ['debug', 20],
  ['info', 30],
  ['warn', 40],
  ['error', 50],
  ['fatal', 60],
]);

interface LogLine {
  readonly level: number;
  readonly name: string;
  readonly msg: string;
  readonly rest: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

function viewFields(view: unknown, epoch: unknown): object {
  // Omit the view if it is not of the line's epoch. A line that announces the next epoch is still logged in a view of
  // the previous epoch.
  if (typeof view !== 'number' || (epoch !== undefined && epoch !== epochOf(view))) return {};
  return epochOf(view) === 0 ? { view } : { epoch: epochOf(view), view: viewInEpoch(view) };
}

function parse(text: string): LogLine | null {
  if (!text.startsWith('{')) return null;
  try {
    const {
      level,
      msg,
      time: _time,
      pid: _pid,
      hostname: _host,
      replica: _replica,
      v: _v,
      view,
      viewInEpoch: _viewInEpoch,
      ...rest
    } = JSON.parse(text) as Record<string, unknown>;
    const number = levels.get(level);
    if (number === undefined) return null;
    const fields = Object.entries({ ...viewFields(view, rest['epoch']), ...rest }).map(
      ([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
    );
    return {
      level: number,
      name: String(level),
      msg: typeof msg === 'string' ? msg : '',
      rest: fields.join(' '),
      fields: rest,
    };
  } catch {
    return null;
  }
}

/** Shows an error of the application's code as a stack trace does, so that terminals and editors can open the place. */
function showFailure({ msg, fields }: LogLine, colors: Colors): string {
  const { function: name, tenantId, error, site, callers, omitted } = fields;
  const failed =
    tenantId === undefined ? `a timer or promise of ${name} failed` : `${name} failed for tenant ${tenantId}`;
  const subject = name === undefined ? msg : failed;
  const more = omitted === undefined ? '' : ` (${omitted} earlier failures are not shown)`;
  const places = [site ?? [], callers ?? []].flat().map((place) => `\n    at ${escapeControls(String(place))}`);
  return `${colors.red(escapeControls(`${subject}: ${error}`))}${colors.dim(more + places.join(''))}`;
}

/**
 * Formats a line of a node's stdout, where handlers log. Returns null for the node's "is up" line, because `dev` prints
 * one such message for the whole cluster.
 */
export function showOutput(replica: number, text: string, colors: Colors): string | null {
  if (/^replica \d+ of \d+ is up: clients /.test(text)) return null;
  return `${colors.cyan(`node ${replica}`)} ${escapeControls(text)}`;
}

/** Formats a node's log line for `dev`. Null if the line is empty or below `levelMin`. */
export function showLine(
  replica: number,
  text: string,
  options: { readonly levelMin: number; readonly colors: Colors },
): string | null {
  const { colors, levelMin } = options;
  const who = colors.cyan(`node ${replica}`);
  const parsed = parse(text);
  if (parsed === null) return text.trim() === '' ? null : `${who} ${escapeControls(text)}`;
  if (parsed.level < levelMin) return null;
  // `dev` reports a failed reload itself, once for all nodes.
  if (parsed.fields['code'] === 'functions-reload-failed' && levelMin > 0) return null;
  if (/^a (function|timer or promise of the (functions module|machine)) failed$/.test(parsed.msg))
    return `${who} ${showFailure(parsed, colors)}`;
  const { name } = parsed;
  const level = parsed.level >= 50 ? colors.red(name) : parsed.level >= 40 ? colors.yellow(name) : colors.dim(name);
  return `${who} ${level} ${escapeControls(parsed.msg)}${parsed.rest === '' ? '' : ` ${colors.dim(escapeControls(parsed.rest))}`}`;
}
