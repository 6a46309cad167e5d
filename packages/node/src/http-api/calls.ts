import { err, ok, type Result } from '@kimberlite/base';
import {
  type CallOptions,
  type CommandInput,
  type Database,
  KimberliteError,
  type QueryInput,
} from '@kimberlite/client';
import { idempotencyIdBytesMax, isRecord } from '@kimberlite/kernel';
import { type Answer, errorAnswer, execAnswer, type ExecRow, refusal, reportOf } from './answers.ts';
import { commandsMax } from './limits.ts';
import { tooManyCommands } from './read-body.ts';

// Turns parsed bodies into SDK calls. The SDK validates commands and queries, so they are passed on unchecked.

const wrongUsage = (message: string): Result<never, Answer> => err(refusal(400, 'WrongUsage', message));

/** The commands of a body in order, with the idempotency ids that the `Idempotency-Key` header gives them. */
export function commandsOf(body: unknown, header: string | undefined): Result<readonly unknown[], Answer> {
  if (typeof body !== 'object' || body === null) {
    return wrongUsage('a command must be a JSON object such as {"type":"CreateTenant","tenantId":1,"name":"clinic"}');
  }
  const commands: unknown[] = [body].flat(Number.POSITIVE_INFINITY);
  if (commands.length > commandsMax) return err(tooManyCommands());
  if (header === undefined) return ok(commands);
  // The header's specification quotes the key, and most clients do not.
  const key = header.replace(/^"(.*)"$/, '$1');
  const idOf = (index: number): string => (index === 0 ? key : `${key}#${index}`);
  const lengthMax = idempotencyIdBytesMax - `#${commandsMax - 1}`.length;
  if (!/^[ -~]+$/.test(key) || key.length > lengthMax) {
    return wrongUsage(`Idempotency-Key must have 1 to ${lengthMax} printable ASCII characters; use a UUID`);
  }
  if (commands.some((command) => isRecord(command) && 'idempotencyId' in command)) {
    return wrongUsage('the request has both Idempotency-Key and a command with idempotencyId; use only one of them');
  }
  const withId = (command: unknown, index: number): unknown =>
    isRecord(command) && command['type'] !== 'Query' ? { idempotencyId: idOf(index), ...command } : command;
  return ok(commands.map(withId));
}

export const queryOf = (body: unknown): Result<unknown, Answer> =>
  isRecord(body) ? ok(body) : wrongUsage('a query must be a JSON object such as {"tenantId":1,"table":"patients"}');

function failedRow(error: unknown): Extract<ExecRow, { ok: false }> {
  if (!(error instanceof KimberliteError)) throw error;
  return { ok: false, error: reportOf(error), ...(error.position !== null && { position: error.position }) };
}

/** Issues all commands at once, so that they keep their order and share one deadline. */
export function exec(client: Database, commands: readonly unknown[], options: CallOptions): Promise<Answer> {
  const rows = commands.map((command) =>
    client
      .exec(command as CommandInput, options)
      .then(
        ({ position, op, timestamp, ...rest }) => ({ ok: true as const, position, op, timestamp, ...rest }),
        failedRow,
      ),
  );
  return Promise.all(rows).then(execAnswer);
}

export function query(client: Database, body: unknown, options: CallOptions): Promise<Answer> {
  return client.query(body as QueryInput, options).then(
    (document) => ({ status: 200, document }),
    (error: unknown) => errorAnswer(failedRow(error).error),
  );
}
