/** The fields of the log lines that report a failure of the application's code. */
interface FailureFields {
  readonly alert?: string;
  readonly function?: string;
  readonly error?: string;
  readonly site?: string;
  readonly callers?: readonly string[];
}

/**
 * The default `onLog`, which prints only failures of the application's code. A test could not diagnose them otherwise:
 * a timer's failure reaches no caller, and the error of a failed call lacks the source line.
 */
export function printFailures(_level: string, message: string, fields: FailureFields): void {
  const { alert, function: name, error, site, callers = [] } = fields;
  if (alert === 'MachineFailed') console.error(`kimberlite: ${message}`);
  if (name === undefined || error === undefined) return;
  console.error([`kimberlite: the function "${name}" failed: ${error}`, site, ...callers].join('\n    at '));
}
