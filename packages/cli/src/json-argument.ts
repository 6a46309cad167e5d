import { asUtf8, notText, readWhole, textOf } from '@kimberlite/import-export/text';
import { UsageFailure } from '@kimberlite/tooling';
import { parseJson, parseJsonOrLines } from '@kimberlite/wire';
import type { Context } from './context.ts';

/**
 * A JSON argument, or all of stdin where it is `-`. Malformed JSON is wrong usage: nothing was sent. With
 * `acceptsLines`, JSON lines are read as an array.
 */
export async function readArgument(context: Context, argument: string, acceptsLines = false): Promise<unknown> {
  const text = argument === '-' ? textOf(await readWhole(asUtf8(context.stdin()))) : argument;
  if (text === null) throw new UsageFailure(`The input on stdin ${notText}`);
  const value = acceptsLines ? parseJsonOrLines(text) : parseJson(text);
  if (value.ok) return value.value;
  const where = argument === '-' ? 'stdin.' : 'the argument; in a shell, put JSON between single quotes.';
  throw new UsageFailure(`${value.error}\n` + `Check the JSON from ${where}`);
}
