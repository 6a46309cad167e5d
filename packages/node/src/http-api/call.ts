import { err, ok, type Result } from '@kimberlite/base';
import { failedReport, successText } from '@kimberlite/client/embedded';
import { type CallResult, encodeInput } from '@kimberlite/client/internal';
import { isName } from '@kimberlite/kernel';
import {
  type Answer,
  errorAnswer,
  jsonAnswer,
  refusal,
  reportOf,
  retryHeaders,
  statusOf,
} from '@kimberlite/node-base/answers';
import { resultBytesOf } from '@kimberlite/node-base/encoded-answer';
import type { Steps } from '../network/client/input-scheduler.ts';
import { type FunctionCall, linearizable } from '../gateway/gateway.ts';
import { tooManyResponses } from './exec-response.ts';
import { keyOf } from './idempotency-key.ts';
import { largeLengthOf } from './large-json.ts';
import { smallResponseBytes } from '../callers/http-limits.ts';
import { parseInput } from './read-body.ts';
import type { ResponseBudget } from './response-budget.ts';

// `POST /v1/call/NAME`, from the URL and the body to the answer.

export const callPath = '/v1/call/';

/** What the URL of a call selects. */
export interface CallTarget {
  readonly name: string;
  readonly tenantId: number;
  readonly level: FunctionCall['level'];
  readonly retryRejected: boolean;
}

export interface CallOptions {
  /** Calls the function with the encoded input and the idempotency key. */
  readonly invoke: (input: string, key: string | undefined) => Promise<{ readonly result: CallResult }>;
  readonly budget: ResponseBudget;
  /** Sets the size with which the budget counts this response. */
  readonly resize: (bytes: number) => void;
}

const parameterNames = ['tenantId', 'consistency', 'atLeast', 'timeoutMs', 'retryRejected'];

const wrongUsage = (message: string): Result<never, Answer> => err(refusal(400, 'WrongUsage', message));

const naturalOf = (text: string): number | null =>
  /^\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : null;

function levelOf(parameters: URLSearchParams): Result<CallTarget['level'], Answer> {
  const [level, position] = [parameters.get('consistency') ?? undefined, parameters.get('atLeast')];
  if (position === null) {
    if (level === undefined || level === 'linearizable') return ok(linearizable);
    return level === 'local' ? ok({ type: level }) : wrongUsage('consistency must be linearizable or local');
  }
  if (level !== undefined) return wrongUsage('the URL has both consistency and atLeast; use only one of them');
  const atLeast = naturalOf(position);
  return atLeast === null
    ? wrongUsage('atLeast must be a position (a non-negative integer)')
    : ok({ type: 'at-least', position: atLeast });
}

/**
 * Parses the URL of a function call. `ownTenant` is the default if the URL names no tenant: the token's tenant, or the
 * default for anonymous callers. `all` means that there is no default.
 */
export function callTargetOf(
  path: string,
  parameters: URLSearchParams,
  ownTenant: number | 'all',
): Result<CallTarget, Answer> {
  const name = path.slice(callPath.length);
  if (!isName(name))
    return err(refusal(404, 'WrongUsage', `the path must end with a function's name, such as ${callPath}order`));
  const given = [...parameters.keys()];
  if (given.some((each, i) => !parameterNames.includes(each) || given.indexOf(each) < i)) {
    return wrongUsage(`the URL parameters are ${parameterNames.join(', ')}, each at most once`);
  }
  const tenantId = naturalOf(parameters.get('tenantId') ?? String(ownTenant));
  if (tenantId === null || tenantId === 0) {
    return wrongUsage('select the tenant with a positive integer, such as ?tenantId=1, or use a token for one tenant');
  }
  const retry = parameters.get('retryRejected') ?? 'false';
  if (retry !== 'true' && retry !== 'false') return wrongUsage('retryRejected must be true or false');
  const level = levelOf(parameters);
  return level.ok ? ok({ name, tenantId, level: level.value, retryRejected: retry === 'true' }) : level;
}

/** Runs a function call. Like a command, it continues even if its caller disconnects. */
export function* call(body: Buffer, header: string | undefined, options: CallOptions): Steps<Answer | Promise<Answer>> {
  const { invoke, budget } = options;
  const input = yield* parseInput(body);
  if (!input.ok) return input.error;
  yield largeLengthOf(input.value);
  const key = header === undefined ? ok(undefined) : keyOf(header, []);
  if (!key.ok) return key.error;
  // Check the memory budget for responses before the call. Once a mutation has committed, its result must be delivered
  // regardless.
  if (!budget.allowsGrowth(smallResponseBytes)) return errorAnswer(tooManyResponses);
  try {
    return invoke(encodeInput(input.value), key.value).then(({ result }) => answerOf(result, options), failed);
  } catch (error) {
    return failed(error);
  }
}

export function failed(thrown: unknown): Answer {
  const report = failedReport(thrown);
  const { code, message, outcome, retryable, ...details } = report.error;
  const error = reportOf({ code, message, outcome, retryable, details });
  const headers = retryHeaders(error);
  return { ...jsonAnswer(statusOf(error), { ...report, error }), error, ...(headers && { headers }) };
}

const successStart = Buffer.from('{"ok":true,"result":');
const dollar = 0x24;

/**
 * Encodes the body of a successful response. An encoded result without a `$` has no tagged values, so it is plain JSON
 * and is copied as it is.
 */
function successBytes(ended: CallResult): Buffer {
  const json = resultBytesOf(ended);
  if (ended.type !== 'answer' || json === undefined || json.length === 0 || json.includes(dollar))
    return Buffer.from(`${successText(ended)}\n`);
  const { position, timestamp } = ended.answer;
  return Buffer.concat([successStart, json, Buffer.from(`,"position":${position},"timestamp":${timestamp}}\n`)]);
}

/**
 * Builds the response to a call. If memory is short, only a query's result is dropped, because a mutation or an action
 * has already had its effects.
 */
function answerOf(ended: CallResult, { budget, resize }: CallOptions): Answer {
  try {
    const body = successBytes(ended);
    if (ended.type === 'answer' && !budget.admits(body.length)) return errorAnswer(tooManyResponses);
    resize(body.length);
    return { status: 200, chunks: [body] };
  } catch (error) {
    return failed(error);
  }
}
