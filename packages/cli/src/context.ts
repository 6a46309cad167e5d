import { type Endpoints, UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { LoginOption, type Rights } from './cluster-access.ts';
import { type EndpointFlags, endpointsHelp, resolveEndpoints } from './endpoints.ts';
import { line, type Terminal } from './terminal.ts';

/** A command's access to its process. Tests substitute their own. */
export interface Context {
  readonly terminal: Terminal;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The working directory, as an absolute path. */
  readonly directory: string;
  /** A stream, because the input may be larger than memory. */
  readonly stdin: () => AsyncIterable<Uint8Array | string>;
}

export type ExitCode = 0 | 1;

export interface ClusterOptions extends EndpointFlags {
  readonly json?: boolean;
}

export const withJson = (command: Command, prints = 'one JSON document'): Command =>
  command.option('--json', `print only ${prints} on stdout`);

export const withCredentials = (command: Command, rights?: Rights): Command =>
  command
    .addOption(new LoginOption(rights))
    .option(
      '--token-file <file>',
      'read the access token from this file (default: KIMBERLITE_TOKEN, else KIMBERLITE_TOKEN_FILE)',
    )
    .option('--ca <file>', 'trust this certificate authority for wss:// endpoints (default: KIMBERLITE_CA)');

export const withCluster = (command: Command, prints?: string, rights?: Rights): Command =>
  withJson(withCredentials(command.option('--endpoints <list>', endpointsHelp), rights), prints);

export const endpointsOf = (context: Context, options: ClusterOptions): Endpoints =>
  resolveEndpoints(options, context.env, context.directory);

export const printJson = (context: Context, value: unknown): void => line(context.terminal.out, JSON.stringify(value));

/** Adds examples below a command's help, each a comment and a command line. */
export function examples(command: Command, lines: readonly (readonly [about: string, typed: string])[]): Command {
  const body = lines.map(([about, typed]) => `  # ${about}\n  $ ${typed}`).join('\n\n');
  return command.addHelpText('after', `\nExamples:\n${body}\n`);
}

/** For `argParser`: a whole number within bounds. */
export const wholeNumber =
  (what: string, min: number, max: number) =>
  (text: string): number => {
    const value = Number(text);
    if (!/^\d+$/.test(text) || value < min || value > max) {
      throw new UsageFailure(`${what} must be a whole number from ${min} to ${max}, not "${text}".`);
    }
    return value;
  };
