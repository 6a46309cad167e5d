import { constants } from 'node:os';
import { knownPart } from './log-messages.ts';

export type LogEvent = Readonly<Record<string, unknown>>;

const isNumeric = (value: unknown): boolean =>
  typeof value === 'number' || typeof value === 'boolean' || (Array.isArray(value) && value.every(Number.isInteger));
const matches = (pattern: RegExp) => (value: unknown) => typeof value === 'string' && pattern.test(value);
const isIdentifier = matches(/^[A-Za-z][A-Za-z-]{0,39}$/);

const numericFields =
  `replica view viewInEpoch op commit primary peer from epoch voters standbys applied checkpoint head headCertain
  faulty missing offset part untilOp done parts contentBytes usedBytes waitingBytes connection stepSeconds gapSeconds pid
  omitted fetchedBytes tookMs misses`.split(/\s+/);

/** The fields that a dump keeps, if their value has the expected form. None of them is chosen by a client. */
const keptFields: ReadonlyMap<string, (value: unknown) => boolean> = new Map([
  ['time', matches(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/)],
  ['level', matches(/^(debug|info|warn|error)$/)],
  ['version', (value) => typeof value === 'number' || matches(/^\d+\.\d+\.\d+$/)(value)],
  ['file', matches(/^[a-z]+-\d+\.(wal|ckp|pack)$/)],
  ['segment', matches(/^[0-9a-f]{32}$/)],
  ...['code', 'alert', 'cause', 'progress'].map((name) => [name, isIdentifier] as const),
  ...numericFields.map((name) => [name, isNumeric] as const),
]);

/** Fields whose text is omitted, but may name a system error. */
const errorFields = ['msg', 'error', 'reason', 'why'];

function systemErrorIn(line: LogEvent): string | undefined {
  const words = errorFields.flatMap((name) => String(line[name]).match(/\bE[A-Z]+\b/g) ?? []);
  return words.find((word) => Object.hasOwn(constants.errno, word));
}

const frame = /^ {4}at (?:(?:async |new )?([\w$.<>]+)(?: \[as \w+\])? \()?(?:.*[/\\])?([\w.:-]+:\d+:\d+)\)?$/;

/**
 * The frames of a stack, without the error's message before them. That message may quote anything, and has as many
 * lines as the log message.
 */
function framesOf(stack: string, message: string): string[] {
  return stack
    .split('\n')
    .slice(message.split('\n').length)
    .flatMap((text) => {
      const [, name = '<anonymous>', place] = frame.exec(text) ?? [];
      return place === undefined ? [] : [`${name} (${place})`];
    });
}

/**
 * Parses the JSON object in a log line, skipping any prefix from `journalctl`, `docker compose logs` or
 * `kubectl logs --timestamps`.
 */
function parseObject(text: string): LogEvent | null {
  try {
    return JSON.parse(text.slice(text.indexOf('{'), text.lastIndexOf('}') + 1)) as LogEvent;
  } catch {
    return null;
  }
}

/** V8 prints this as plain text when it aborts the process. */
const heapAbort = 'JavaScript heap out of memory';

/** Returns the part of a node's log line that is safe to share, or null if the text is not such a line. */
export function logEventOf(text: string): LogEvent | null {
  const outer = parseObject(text);
  // Docker's log files and `journalctl -o json` wrap each line.
  const wrapped = outer?.['log'] ?? outer?.['MESSAGE'];
  const line = typeof wrapped === 'string' ? parseObject(wrapped) : outer;
  if (line === null) return String(wrapped ?? text).includes(heapAbort) ? { level: 'error', msg: heapAbort } : null;
  const { msg, level, stack, alert } = line;
  if (typeof msg !== 'string' || typeof level !== 'string') return null;
  const fields = Object.entries(line).filter(([name, value]) => keptFields.get(name)?.(value));
  return {
    ...Object.fromEntries(fields),
    // Always omit an alert's text, even if it begins like a known message. It comes from a command, so it may hold
    // application data.
    msg: (alert === undefined ? knownPart(msg) : null) ?? '(omitted)',
    systemError: alert === undefined ? systemErrorIn(line) : undefined,
    stack: typeof stack === 'string' ? framesOf(stack, msg) : undefined,
  };
}
