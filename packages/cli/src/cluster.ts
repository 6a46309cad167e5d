import { clusterStatus, connect, type Database, KimberliteError } from '@kimberlite/client';
import type { CommandInput, Query } from '@kimberlite/kernel';
import { fail, UsageFailure } from '@kimberlite/tooling';
import { parseJson, parseJsonOrLines } from '@kimberlite/wire';
import type { Context } from './context.ts';
import { type StatusDocument, statusDocument } from './status-document.ts';
import type { Endpoints } from './endpoints.ts';
import { asUtf8 } from './files/transcode.ts';
import { notText, readWhole, textOf } from './import-export/text.ts';

/** How long the CLI waits for the first answer of a cluster. */
export const connectTimeoutMs = 10_000;

const statusTimeoutMs = 2000;

const connectFix =
  'Start a local cluster with `kimberlite dev` (`npm start` in a checkout), or select another with --endpoints or KIMBERLITE_ENDPOINTS.';

/** Rejects if no node gives its status. */
export async function statusOf({ urls, token, tls }: Endpoints): Promise<StatusDocument> {
  const status = await clusterStatus(urls, { token, tls, timeoutMs: statusTimeoutMs });
  const document = statusDocument(status);
  if (document !== null) return document;
  const refusal = status.unanswered.find(({ code }) => code === 'Unauthenticated');
  if (refusal !== undefined) throw fail('Unauthenticated', `${refusal.trouble}.`);
  const tried = status.unanswered.map(({ endpoint, trouble }) => `  ${endpoint}: ${trouble}`);
  throw fail('ConnectFailed', `No node answered.\n${tried.join('\n')}`, connectFix);
}

export async function connectTo({ urls, token, tls }: Endpoints): Promise<Database> {
  try {
    return await connect({ endpoints: urls, token, tls, connectTimeoutMs });
  } catch (error) {
    if (error instanceof KimberliteError && error.code === 'ConnectFailed') {
      throw fail('ConnectFailed', error.message, connectFix);
    }
    throw error;
  }
}

/** Runs `work` with a connection that is closed whatever happens. */
export async function withClient<T>(endpoints: Endpoints, work: (client: Database) => Promise<T>): Promise<T> {
  const client = await connectTo(endpoints);
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

/**
 * A JSON argument, or all of stdin where it is `-`. Malformed JSON is wrong usage: nothing was sent. With `acceptsLines`,
 * JSON lines are read as an array.
 */
export async function readArgument(context: Context, argument: string, acceptsLines = false): Promise<unknown> {
  const text = argument === '-' ? textOf(await readWhole(asUtf8(context.stdin()))) : argument;
  if (text === null) throw new UsageFailure(`The input on stdin ${notText}`);
  const value = acceptsLines ? parseJsonOrLines(text) : parseJson(text);
  if (value.ok) return value.value;
  const where = argument === '-' ? 'stdin.' : 'the argument; in a shell, put JSON between single quotes.';
  throw new UsageFailure(`${value.error}\n` + `Check the JSON from ${where}`);
}

/** Anything goes to the SDK as it is: what is no command is rejected there, with the place in it that is wrong. */
export const asCommand = (value: unknown): CommandInput => value as CommandInput;
export const asQuery = (value: unknown): Query => value as Query;

export type { Database };
