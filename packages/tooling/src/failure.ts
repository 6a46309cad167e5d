import { escapeControls } from '@kimberlite/base';
import { KimberliteError } from '@kimberlite/client';
import { toJson } from '@kimberlite/wire';

/**
 * An error in a form that can be printed as JSON. Errors of the kernel and the SDK keep their further fields, which
 * depend on `code`.
 */
export interface ErrorReport {
  readonly code: string;
  readonly message: string;
  readonly outcome?: string;
  readonly retryable?: boolean;
  readonly [field: string]: unknown;
}

/** Indents later lines, so that a newline in an argument cannot pass for separate output. */
const printableLines = (text: string): string => text.split('\n').map(escapeControls).join('\n  ');

/** The operation failed (exit code 1). `fix` is a sentence that says what to do next. */
export class CliFailure extends Error {
  override readonly name = 'CliFailure';
  readonly report: ErrorReport;
  /** The message, escaped for a terminal. */
  readonly printable: string;

  constructor(report: ErrorReport, fix?: string) {
    super(fix === undefined ? report.message : `${report.message}\n${fix}`);
    this.report = { ...report, message: this.message };
    // Escape the newlines in an SDK error, which is a report with an `outcome`, because they come from a user's value.
    // The exception is a refused migration, whose message is a list.
    const hasLines = report.outcome === undefined || Array.isArray(report['refused']);
    const problem = hasLines ? printableLines(report.message) : escapeControls(report.message);
    this.printable = fix === undefined ? problem : `${problem}\n${printableLines(fix)}`;
  }
}

/** The command line is wrong (exit code 2). Nothing was done. */
export class UsageFailure extends Error {
  override readonly name = 'UsageFailure';
}

export const fail = (code: string, message: string, fix?: string): CliFailure => new CliFailure({ code, message }, fix);

/**
 * Describes any thrown value. An error that is not from the CLI, the SDK or the system is a bug, with the code
 * `Unexpected`.
 */
export function reportOf(error: unknown): ErrorReport {
  if (error instanceof CliFailure) return error.report;
  if (error instanceof UsageFailure) return { code: 'WrongUsage', message: error.message };
  if (error instanceof KimberliteError) return positioned(error);
  if (isOfSystem(error)) return { code: error.code, message: error.message };
  if (!(error instanceof Error)) return { code: 'Unexpected', message: String(error) };
  return { code: 'Unexpected', message: error.message, at: error.stack };
}

/** Whether the token was refused. Retrying with the same one is pointless. */
export const isAccessCode = (code: unknown): code is 'Unauthenticated' | 'PermissionDenied' =>
  code === 'Unauthenticated' || code === 'PermissionDenied';

/** The message of an error, escaped for a terminal. A refused token is reported with its code. */
export function printableMessage(error: unknown): string {
  const { code } = reportOf(error);
  return isAccessCode(code) ? `${code}: ${escapedMessage(error)}` : escapedMessage(error);
}

export function escapedMessage(error: unknown): string {
  if (error instanceof CliFailure) return error.printable;
  if (error instanceof UsageFailure) return printableLines(error.message);
  return escapeControls(reportOf(error).message);
}

/** A failed system call, such as a write to a full disk. A stack would not help the user. */
const isOfSystem = (error: unknown): error is Error & { readonly code: string } =>
  error instanceof Error && 'syscall' in error && 'code' in error && typeof error.code === 'string';

const positioned = (error: KimberliteError): ErrorReport => {
  const { code, message, outcome, retryable, details } = error;
  // Convert the details to JSON values, because a row key among them may hold bigints and bytes.
  const fields = Object.fromEntries(Object.entries(details).map(([name, value]) => [name, toJson(value)]));
  const report = { ...fields, code, message, outcome, retryable };
  return error.position === null ? report : { ...report, position: error.position };
};

export const exitCodeOf = (error: unknown): 1 | 2 => (error instanceof UsageFailure ? 2 : 1);
