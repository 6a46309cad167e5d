import { epochOf, escapeControls, viewInEpoch } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import { type DestinationStream, destination, type Logger as Pino, pino } from 'pino';
import type { LogLevel } from '../config/config.ts';

export interface LoggerOptions {
  readonly level: LogLevel;
  readonly replica: number;
  /** The view and op that each line carries; undefined before the replica has booted. */
  readonly position: () => { readonly view: number; readonly op: number } | undefined;
  /** Where the lines are written. The default is stderr. */
  readonly to?: DestinationStream;
}

/** JSON lines with `replica`, `view` and `op` on each. */
export class NodeLogger implements Logger {
  /** Called for each line above debug level, even if the configured level drops it. */
  onLine: () => void = () => {};
  private readonly pino: Pino;

  constructor(options: LoggerOptions) {
    this.pino = createPino(options);
  }

  setLevel(level: LogLevel): void {
    this.pino.level = level;
  }

  readonly write: Logger['write'] = (level, message, fields) => {
    this.pino[level](fields, message);
    if (level !== 'debug') this.onLine();
  };
}

export const createLogger = (options: LoggerOptions): Logger => new NodeLogger(options);

/**
 * Adds `epoch` and `viewInEpoch` to a log line's fields. After a membership change, `view` packs both into one number
 * that is too long to read.
 */
function withViewParts(fields: Record<string, unknown>): Record<string, unknown> {
  const { view, epoch } = fields;
  if (typeof view !== 'number' || epochOf(view) === 0) return fields;
  // Leave a line alone if it names another epoch than its view does, as when it announces the next epoch.
  if (epoch !== undefined && epoch !== epochOf(view)) return fields;
  return { epoch: epochOf(view), viewInEpoch: viewInEpoch(view), ...fields };
}

function createPino({ level, replica, position, to }: LoggerOptions): Pino {
  const settings = {
    level,
    base: { replica },
    timestamp: (): string => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }), log: withViewParts },
    // Escape the remaining control characters. JSON escapes only the C0 range, and operators read logs in terminals.
    hooks: { streamWrite: (line: string): string => `${escapeControls(line.trimEnd())}\n` },
    // A line's own `view` and `op` take precedence, because they describe the logged event.
    mixin: () => {
      const now = position();
      return now === undefined ? {} : { view: now.view, op: now.op };
    },
  };
  return pino(settings, to ?? openLogStream(2));
}

/**
 * How many times logging may block for 100 ms because the log's pipe is full. The count resets once the reader has
 * caught up.
 */
const waitsMax = 2;
/** Bytes buffered for a stalled reader or a full disk. Later lines are dropped. */
const unreadBytesMax = 1_048_576;
const retryMs = 100;

/**
 * Writes synchronously, so that the last lines before an exit are not lost. A closed or stalled reader, or a full disk,
 * must not stop the replica.
 */
export function openLogStream(fd: number): DestinationStream {
  let waits = 0;
  const stream = destination({
    fd,
    sync: true,
    maxLength: unreadBytesMax,
    retryEAGAIN: () => {
      waits += 1;
      return waits <= waitsMax;
    },
  });
  stream.on('drain', () => {
    waits = 0;
  });
  let retry: NodeJS.Timeout | undefined;
  stream.on('error', () => {
    retry ??= setTimeout(() => {
      retry = undefined;
      stream.write('');
    }, retryMs).unref();
  });
  return stream;
}
