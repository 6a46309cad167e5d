import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { err, ok, requestBodyBytesMax, type Result, type Role } from '@kimberlite/base';
import type { Steps } from '../network/client/input-scheduler.ts';
import { type Answer, type ErrorReport, notApplied, refusal } from '../callers/answers.ts';
import {
  bytesAtLeast,
  exceedsCompactly,
  parseJsonInSteps,
  parseJsonOrLinesInSteps,
  valuesAtLeast,
} from './large-json.ts';
import { bodyBytesMax, commandsMax } from '../callers/http-limits.ts';

const jsonTypes = ['application/json', 'application/x-ndjson', 'application/jsonl'];

const malformed = (message: string): Result<never, Answer> => err(refusal(400, 'WrongUsage', message));

const tooLarge = (): Answer =>
  refusal(413, 'RequestTooLarge', `the body is larger than ${bodyBytesMax} bytes; split it into several requests`);

/**
 * Why the headers rule out the body, or null. A web page can send a JSON type only after a CORS preflight, so a form on
 * another site is refused even if its browser sends no `Origin`.
 */
export function bodyProblem({ headers }: IncomingMessage): Answer | null {
  const unsupported = (message: string): Answer => refusal(415, 'WrongUsage', message);
  const [type = '', ...parameters] = (headers['content-type'] ?? '')
    .toLowerCase()
    .split(';')
    .map((part) => part.trim());
  if (!jsonTypes.includes(type)) {
    return unsupported(`the content type is "${type}"; send Content-Type: application/json (with curl, use --json)`);
  }
  const charset = parameters.find((each) => each.startsWith('charset=') && !/="?(utf-?8|us-ascii)"?$/.test(each));
  if (charset !== undefined) return unsupported(`the body has ${charset}; send UTF-8`);
  const encoding = headers['content-encoding']?.toLowerCase() ?? 'identity';
  if (encoding !== 'identity') return unsupported(`the content encoding is "${encoding}"; send the body uncompressed`);
  return Number(headers['content-length']) > bodyBytesMax ? tooLarge() : null;
}

/** `reserve` is asked before each chunk is kept, and returns a refusal or null. After a refusal, the rest of the body is discarded. */
export function readBody(
  request: IncomingMessage,
  reserve: (bytes: number) => Answer | null,
): Promise<Result<Buffer, Answer>> {
  return new Promise((resolve) => {
    // One buffer, because a list of chunks would take far more memory than their bytes if each is tiny.
    let body = Buffer.alloc(0);
    let length = 0;
    const finish = (result: Result<Buffer, Answer>): void => {
      request.off('data', add).off('end', end).off('close', cut);
      resolve(result);
    };
    const add = (chunk: Buffer): void => {
      const needed = length + chunk.length;
      if (needed > bodyBytesMax) return finish(err(tooLarge()));
      if (needed > body.length) {
        const capacity = Math.min(bodyBytesMax, Math.max(needed, 2 * body.length));
        const refused = reserve(capacity - body.length);
        if (refused !== null) return finish(err(refused));
        body = Buffer.concat([body], capacity);
      }
      length += chunk.copy(body, length);
    };
    const end = (): void => finish(ok(body.subarray(0, length)));
    const cut = (): void => finish(malformed('the connection closed before the end of the body'));
    if (request.destroyed) cut();
    else request.on('data', add).on('end', end).on('close', cut);
  });
}

function textOf(body: Buffer): Result<string, Answer> {
  if (!isUtf8(body) || body.includes(0)) return malformed('the body is not UTF-8 text; convert it to UTF-8');
  // The decoder drops a byte order mark.
  return ok(new TextDecoder().decode(body));
}

/** Parses the input of a function. An empty body stands for none. */
export function* parseInput(body: Buffer): Steps<Result<unknown, Answer>> {
  if (yield* exceedsCompactly(body, requestBodyBytesMax)) {
    const message = `the input has more than ${requestBodyBytesMax} bytes of JSON; send a smaller one`;
    return err(refusal(413, 'RequestTooLarge', message));
  }
  const text = textOf(body);
  if (!text.ok) return text;
  const parsed = text.value.trim() === '' ? ok(undefined) : yield* parseJsonInSteps(text.value);
  return parsed.ok ? parsed : malformed(parsed.error);
}

/** Parses UTF-8 JSON. With `acceptsLines`, JSON lines are read as an array, as `kimberlite exec` reads them. */
export function* parseBody(body: Buffer, acceptsLines: boolean): Steps<Result<unknown, Answer>> {
  const decoded = textOf(body);
  if (!decoded.ok) return decoded;
  const text = decoded.value;
  if (text.trim() === '') return malformed('the body is empty; send JSON');
  const parsed = yield* acceptsLines ? parseJsonOrLinesInSteps(text, commandsMax + 1) : parseJsonInSteps(text);
  if (!parsed.ok) return malformed(parsed.error);
  return Array.isArray(parsed.value) && parsed.value.length > commandsMax ? err(tooManyCommands()) : parsed;
}

/** A call to a function has five members, and its input is text. */
const callValuesMax = 64;

/** Refuses a large command or query that the role cannot allow, before the cost of validating and encoding it. */
export const roleProblem = (role: Role | undefined, parsed: unknown): Answer | null =>
  role === 'call' && valuesAtLeast(parsed) > callValuesMax
    ? refusal(403, 'PermissionDenied', 'a token with the call role can only call functions; use /v1/call/NAME')
    : null;

/** Refuses a command or query that cannot fit a request, before the cost of validating and encoding it. */
export function sizeProblem(parsed: unknown): ErrorReport | null {
  if (bytesAtLeast(parsed) <= requestBodyBytesMax) return null;
  const message = `The command or query has more than ${requestBodyBytesMax} bytes, which is the limit. Split it into smaller ones.`;
  return notApplied('RequestTooLarge', message);
}

export const tooManyCommands = (): Answer =>
  refusal(413, 'RequestTooLarge', `the body has more than ${commandsMax} commands; split it into several requests`);
