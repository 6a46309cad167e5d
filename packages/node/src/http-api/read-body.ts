import { isUtf8 } from 'node:buffer';
import { err, ok, requestBodyBytesMax, type Result, type Role } from '@kimberlite/base';
import { type Answer, type ErrorReport, notApplied, refusal } from '@kimberlite/node-base/answers';
import type { Steps } from '../network/client/input-scheduler.ts';
import { transferTimeoutMs } from '../network/socket-limits.ts';
import {
  bytesAtLeast,
  exceedsCompactly,
  parseJsonInSteps,
  parseJsonOrLinesInSteps,
  valuesAtLeast,
} from './large-json.ts';
import { bodyBytesMax, commandsMax } from '../callers/http-limits.ts';
import { type HttpRequest, SimpleRequest } from '../network/client/simple-request.ts';

const jsonTypes = ['application/json', 'application/x-ndjson', 'application/jsonl'];

export const noBytes = Buffer.alloc(0);

const malformed = (message: string): Result<never, Answer> => err(refusal(400, 'WrongUsage', message));

export const tooLarge = (bytesMax = bodyBytesMax): Answer =>
  refusal(413, 'RequestTooLarge', `the body is larger than ${bytesMax} bytes; split it into several requests`);

/**
 * Returns a refusal if the headers do not describe an acceptable JSON body, or null. Requiring a JSON content type also
 * blocks cross-site forms, even without an `Origin` header, because a page can send that type only after a CORS
 * preflight.
 */
export function bodyProblem({ headers }: HttpRequest): Answer | null {
  const unsupported = (message: string): Answer => refusal(415, 'WrongUsage', message);
  const given = headers['content-type']?.toLowerCase() ?? '';
  const [type = '', ...parameters] = given.includes(';') ? given.split(';').map((part) => part.trim()) : [given];
  if (!jsonTypes.includes(type)) {
    return unsupported(`the content type is "${type}"; send Content-Type: application/json (with curl, use --json)`);
  }
  const charset = parameters.find((each) => each.startsWith('charset=') && !/="?(utf-?8|us-ascii)"?$/.test(each));
  if (charset !== undefined) return unsupported(`the body has ${charset}; send UTF-8`);
  const encoding = headers['content-encoding']?.toLowerCase() ?? 'identity';
  if (encoding !== 'identity') return unsupported(`the content encoding is "${encoding}"; send the body uncompressed`);
  return Number(headers['content-length']) > bodyBytesMax ? tooLarge() : null;
}

const silent = (): Answer => ({
  ...refusal(408, 'Timeout', `no part of the body has arrived for ${transferTimeoutMs} ms; send the request again`),
  headers: { connection: 'close' },
});

type Chunk = Result<Buffer | undefined, Answer>;

/**
 * Reads the part of the body that has already arrived. Returns null if nothing is available yet but more is to come.
 */
function arrivedChunk(request: HttpRequest): Chunk | null {
  if (request.socket.destroyed) return malformed('the connection closed before the end of the body');
  const chunk = request.read() as Buffer | null;
  return chunk !== null || request.complete ? ok(chunk ?? undefined) : null;
}

/**
 * Resolves with what has arrived of the body, or with undefined at its end. Only silence times out, so a slow caller
 * can finish.
 */
export function readChunk(request: HttpRequest): Promise<Chunk> {
  const { socket } = request;
  return new Promise((resolve) => {
    const first = arrivedChunk(request);
    if (first !== null || request.complete) return resolve(first ?? ok(undefined));
    const finish = (result: Chunk | null): void => {
      if (result === null) return;
      clearTimeout(timer);
      request.off('readable', check);
      socket.off('close', check);
      resolve(result);
    };
    const check = (): void => finish(arrivedChunk(request));
    const timer = setTimeout(() => finish(err(silent())), transferTimeoutMs);
    request.on('readable', check);
    // Listen on the socket, because the request no longer reports a close once its response has ended.
    socket.on('close', check);
  });
}

type Body = Result<Buffer, Answer>;

/**
 * Reads the whole body. `reserve` is asked before each chunk is kept, and returns a refusal or null. After a refusal,
 * the rest of the body is discarded. Returns a promise only if it has to wait.
 */
export function readBody(
  request: HttpRequest,
  reserve: (bytes: number) => Answer | null,
  bytesMax = bodyBytesMax,
): Body | Promise<Body> {
  const stated = Number(request.headers['content-length'] ?? Number.POSITIVE_INFINITY);
  // One buffer, because a list of chunks would take far more memory than their bytes if each is tiny.
  let body = noBytes;
  let length = 0;
  const take = (chunk: Chunk | null): Body | null => {
    if (chunk === null || !chunk.ok) return chunk;
    if (chunk.value === undefined) return ok(body.subarray(0, length));
    const needed = length + chunk.value.length;
    if (needed > bytesMax) return err(tooLarge(bytesMax));
    const capacity = needed > body.length ? Math.min(bytesMax, stated, Math.max(needed, 2 * body.length)) : body.length;
    const refused = reserve(capacity - body.length);
    if (refused !== null) return err(refused);
    if (chunk.value.length === stated) return ok(chunk.value);
    if (capacity > body.length) body = Buffer.concat([body], capacity);
    length += chunk.value.copy(body, length);
    return length < stated ? null : ok(body);
  };
  const takeRest = async (): Promise<Body> => {
    let result: Body | null = null;
    while (result === null) result = take(await readChunk(request));
    discardBody(request);
    return result;
  };
  const first = take(arrivedChunk(request));
  if (first !== null && !request.complete) discardBody(request);
  return first ?? takeRest();
}

/**
 * Drops the rest of the body. A `resume` alone would have no effect in the tick in which `readChunk` has stopped
 * listening.
 */
export function discardBody(request: HttpRequest): void {
  if (!(request instanceof SimpleRequest)) request.on('data', () => {}).resume();
}

const decoder = new TextDecoder();

function textOf(body: Buffer): Result<string, Answer> {
  if (!isUtf8(body) || body.includes(0)) return malformed('the body is not UTF-8 text; convert it to UTF-8');
  // The decoder drops a byte order mark.
  return ok(decoder.decode(body));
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

/**
 * A body with more values than this cannot be a call to a function, which has five members and takes its input as text.
 */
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
