import { formatWithOptions } from 'node:util';
import type { BetterAuthOptions } from 'better-auth';

type Logger = NonNullable<BetterAuthOptions['logger']>;

const entryLengthMax = 4096;
/** The most characters that are logged per `windowMs`, for each kind of entry. */
const windowLengthMax = 65_536;
const windowMs = 60_000;

const escape = (character: string): string =>
  character === '\n' ? '\\n' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

function lineOf(message: string, details: readonly unknown[]): string {
  const text = formatWithOptions({ breakLength: Infinity }, '%s', message, ...details);
  const line = text.slice(0, entryLengthMax + 1).replaceAll(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, escape);
  return line.length > entryLengthMax ? `${line.slice(0, entryLengthMax)}…` : line;
}

/**
 * better-auth's messages quote what visitors send. This keeps each on one line, and bounds their length and their rate.
 */
export function boundedLogger(given: Logger = {}): Logger {
  const windows = new Map<string, { readonly endMs: number; length: number }>();
  const log: Logger['log'] = (level, message, ...details: unknown[]) => {
    // Give entries with an Error a separate budget, so that a flood of refusals cannot hide a fault.
    const kind = details.some((each) => each instanceof Error) ? 'fault' : level;
    let window = windows.get(kind);
    if (window === undefined || window.endMs <= performance.now())
      windows.set(kind, (window = { endMs: performance.now() + windowMs, length: 0 }));
    if (window.length >= windowLengthMax) return;
    const line = `${new Date().toISOString()} ${level.toUpperCase()} [Better Auth]: ${lineOf(message, details)}`;
    if (given.level !== 'debug') window.length += line.length;
    const note = window.length >= windowLengthMax ? ' (such entries are now dropped for up to a minute)' : '';
    console[level === 'error' || level === 'warn' ? level : 'log'](line + note);
  };
  return { ...given, log: given.log ?? log };
}
