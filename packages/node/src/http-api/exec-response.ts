import type { CommandResult, EncodedCommand } from '@kimberlite/client/embedded';
import {
  type Answer,
  type ErrorReport,
  notApplied,
  reportOf,
  retryHeaders,
  statusOf,
} from '@kimberlite/node-base/answers';
import { toJson } from '@kimberlite/wire';
import { responseBytesMax, rowReserveBytes, smallResponseBytes } from '../callers/http-limits.ts';
import type { ResponseBudget } from './response-budget.ts';

export const tooManyResponses = notApplied(
  'Overloaded',
  'this node holds too many unread responses (see clientQueueBytesTotal); try again shortly',
  true,
);

const tooLarge = (bytesMax: number): ErrorReport =>
  notApplied(
    'RequestTooLarge',
    `the response has reached ${bytesMax} bytes, so this command was not run; send it and the later ones in a new request`,
  );

interface Row {
  readonly json: string;
  readonly error?: ErrorReport;
}

const failedRow = (error: ErrorReport, position?: number): Row => ({
  json: JSON.stringify(toJson({ ok: false, error, position })),
  error,
});

export interface ExecResponseOptions {
  /** The number of commands in the request. */
  readonly count: number;
  /** The commands that are not sent because they are invalid, by index. */
  readonly invalid: ReadonlyMap<number, ErrorReport>;
  readonly budget: ResponseBudget;
  /** Sets the size with which the budget counts this response. */
  readonly resize: (bytes: number) => void;
  /** The size limit of the response. @default responseBytesMax */
  readonly bytesMax?: number;
}

/**
 * The response to `/v1/exec`, encoded as the results arrive. When it is too large, further commands are not run. The
 * response has one row per command, and the row of a command that ran is never dropped.
 */
export class ExecResponse {
  private readonly options: ExecResponseOptions;
  private readonly bytesMax: number;
  private readonly invalid = new Map<number, Row>();
  private readonly chunks: Buffer[] = [];
  /** The total size of `chunks`. */
  private bytes = 0;
  /** The total size of the rows in `invalid`. */
  private invalidBytes = 0;
  private rows = 0;
  private failures = 0;
  /** The error that decides the status: the first with an unknown outcome, or else the first. */
  private decisive: ErrorReport | undefined;
  private retry: Answer['headers'];
  /** Whether the latest results include a command that took effect for the first time. */
  private isPastReplays = false;

  constructor(options: ExecResponseOptions) {
    this.options = options;
    this.bytesMax = options.bytesMax ?? responseBytesMax;
    for (const [index, error] of options.invalid) {
      const row = failedRow(error);
      this.invalid.set(index, row);
      this.invalidBytes += row.json.length;
    }
  }

  /** The size so far, and a reserve for each row that is still missing. */
  get expectedBytes(): number {
    return this.bytes + this.invalidBytes + (this.options.count - this.rows - this.invalid.size) * rowReserveBytes;
  }

  /** Why a command must not run, or null. */
  readonly objection = ({ replyShare }: EncodedCommand): ErrorReport | null => {
    // Do not cut a retried request short while its commands are replays of the first attempt. That would report
    // commands as not run although they took effect.
    if (this.bytes >= this.bytesMax && this.isPastReplays) return tooLarge(this.bytesMax);
    const isWithinReserve = replyShare === 0 && this.bytes <= smallResponseBytes + this.rows * rowReserveBytes;
    return isWithinReserve || this.options.budget.allowsGrowth(this.expectedBytes) ? null : tooManyResponses;
  };

  /** Takes the results of the next valid commands. */
  readonly add = (results: readonly CommandResult[]): void => {
    const isFull = this.bytes >= this.bytesMax;
    this.isPastReplays = results.some((result) => result.ok && !result.value.isReplay);
    this.append(results.map((result) => rowOf(result, isFull)));
  };

  /**
   * Completes the response. Each command without a result gets the error `notRun`. An HTTP error status other than 504
   * means that no command took effect.
   */
  finish(notRun: ErrorReport | null): Answer {
    const missing = this.options.count - this.rows - this.invalid.size;
    this.append(notRun === null ? [] : new Array<Row>(missing).fill(failedRow(notRun)));
    const chunks = [...this.chunks, Buffer.from(this.rows === 0 ? '[]\n' : ']\n')];
    const { decisive, retry } = this;
    if (decisive === undefined) return { status: 200, chunks };
    if (decisive.outcome === 'unknown') return { status: statusOf(decisive), chunks };
    return { status: this.failures < this.rows ? 207 : statusOf(decisive), chunks, ...(retry && { headers: retry }) };
  }

  /** Appends result rows, and inserts the error rows of invalid commands at their original indexes. */
  private append(rows: readonly Row[]): void {
    let text = '';
    const write = ({ json, error }: Row): void => {
      text += (this.rows++ === 0 ? '[' : ',') + json;
      if (error !== undefined) this.noteFailure(error);
    };
    const writeInvalid = (): void => {
      for (let row = this.invalid.get(this.rows); row !== undefined; row = this.invalid.get(this.rows)) {
        this.invalid.delete(this.rows);
        this.invalidBytes -= row.json.length;
        write(row);
      }
    };
    for (const row of rows) {
      writeInvalid();
      write(row);
    }
    writeInvalid();
    const chunk = Buffer.from(text);
    this.chunks.push(chunk);
    this.bytes += chunk.length;
    this.options.resize(this.expectedBytes);
  }

  private noteFailure(error: ErrorReport): void {
    this.failures += 1;
    this.retry ??= retryHeaders(error);
    const isWorse = error.outcome === 'unknown' && this.decisive?.outcome !== 'unknown';
    if (this.decisive === undefined || isWorse) this.decisive = error;
  }
}

function rowOf(settled: CommandResult, isFull: boolean): Row {
  if (!settled.ok) return failedRow(reportOf(settled.error), settled.error.position);
  const { position, op, timestamp, isReplay, result } = settled.value;
  const data = isFull && isReplay && result !== undefined ? { resultOmitted: true } : { result };
  return { json: JSON.stringify(toJson({ ok: true, position, op, timestamp, isReplay, ...data })) };
}
