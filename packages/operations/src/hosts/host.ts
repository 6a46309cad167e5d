import { CliFailure, fail } from '@kimberlite/tooling';

export interface RunOptions {
  /** Standard input. Secrets and file contents go here, because other users of a host can read arguments. */
  readonly input?: string | Uint8Array;
  /** @default 60_000 */
  readonly timeoutMs?: number;
}

/** What a program wrote, without the output of login scripts. It is not escaped. */
export interface RunResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** A running program that exchanges lines with the workstation. */
export interface Session {
  readonly send: (line: string) => void;
  /** Ends the program's input. */
  readonly close: () => void;
  /** Resolves when the program or its connection has ended. */
  readonly ended: Promise<void>;
}

/**
 * A Linux machine on which programs run as root, in `/`. A command is a program and its arguments, which no shell
 * interprets.
 */
export interface Host {
  readonly name: string;
  /** Resolves with any exit code. Rejects with `HostUnreachable`, `HostRefused` (a key or sudo) or `HostTimeout`. */
  readonly run: (command: readonly string[], options?: RunOptions) => Promise<RunResult>;
  readonly open: (command: readonly string[], onLine: (line: string) => void) => Session;
}

/**
 * A command that runs a constant script, which stops at its first failure. Pass all variable text as `"$1"`, `"$2"` and
 * so on.
 */
export const script = (text: string, ...args: readonly string[]): string[] => ['sh', '-euc', text, 'sh', ...args];

export const asUser = (user: string, command: readonly string[]): string[] => ['runuser', '-u', user, '--', ...command];

/**
 * The most lines of a command's output that an error quotes. That is enough for a stack trace, and fits on one screen.
 */
const shownLinesMax = 20;

export const lastLines = (text: string): string => text.trim().split(/\r?\n/).slice(-shownLinesMax).join('\n');

/** Returns the standard output of a command that must succeed. `purpose` completes "Could not …". */
export async function runChecked(
  host: Host,
  purpose: string,
  command: readonly string[],
  options?: RunOptions,
): Promise<string> {
  const { code, stdout, stderr } = await host.run(command, options);
  if (code === 0) return stdout;
  // Quote only stderr, because stdout may hold a part of a secret file.
  throw fail('HostCommandFailed', `Could not ${purpose} on ${host.name}: ${lastLines(stderr) || `exit code ${code}`}`);
}

/** Whether the host is down or cut off, as opposed to refusing the operator. */
export const isUnreachable = (error: unknown): error is CliFailure =>
  error instanceof CliFailure && error.report.code === 'HostUnreachable';
