import { err, ok, type Result } from '@kimberlite/base';
import type { Database, ReadOptions } from '@kimberlite/client';
import { callFunction, type JsonCallReport } from '@kimberlite/client/embedded';
import { isName } from '@kimberlite/kernel';
import type { Steps } from '../network/client/input-scheduler.ts';
import {
  type Answer,
  errorAnswer,
  jsonAnswer,
  lengthOf,
  refusal,
  reportOf,
  retryHeaders,
  statusOf,
} from '../callers/answers.ts';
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
  readonly consistency: ReadOptions['consistency'];
}

export interface CallOptions {
  /** Calls the function with the parsed input and the idempotency key. */
  readonly invoke: (input: unknown, key: string | undefined) => Promise<JsonCallReport>;
  /** An action has had its effects, so its result is never dropped. */
  readonly isAction?: true;
  readonly budget: ResponseBudget;
  /** Sets the size with which the budget counts this response. */
  readonly resize: (bytes: number) => void;
}

const parameterNames = ['tenantId', 'consistency', 'atLeast', 'timeoutMs'];

const wrongUsage = (message: string): Result<never, Answer> => err(refusal(400, 'WrongUsage', message));

const naturalOf = (text: string): number | null =>
  /^\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : null;

function consistencyOf(parameters: URLSearchParams): Result<CallTarget['consistency'], Answer> {
  const [level, position] = [parameters.get('consistency') ?? undefined, parameters.get('atLeast')];
  if (position === null) {
    const isKnown = level === undefined || level === 'local' || level === 'linearizable';
    return isKnown ? ok(level) : wrongUsage('consistency must be linearizable or local');
  }
  if (level !== undefined) return wrongUsage('the URL has both consistency and atLeast; use only one of them');
  const atLeast = naturalOf(position);
  return atLeast === null ? wrongUsage('atLeast must be a position (a non-negative integer)') : ok({ atLeast });
}

/** `ownTenant` is the token's, or the visitors' default, or else `all`. */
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
  const consistency = consistencyOf(parameters);
  return consistency.ok ? ok({ name, tenantId, consistency: consistency.value }) : consistency;
}

/** Calls a mutation or a query. `token` is set if the client is a relay. */
export function invokeWith(
  client: Database,
  target: CallTarget,
  timeoutMs: number,
  token: string | undefined,
): CallOptions['invoke'] {
  const { name, tenantId, consistency } = target;
  const settings = { timeoutMs, ...(consistency && { consistency }), ...(token !== undefined && { token }) };
  return (input, idempotencyKey) => callFunction(client, { tenantId, name, input }, { idempotencyKey, ...settings });
}

/** A call goes on without its caller, as a command does. */
export function* call(body: Buffer, header: string | undefined, options: CallOptions): Steps<Answer | Promise<Answer>> {
  const { invoke, budget } = options;
  const input = yield* parseInput(body);
  if (!input.ok) return input.error;
  yield largeLengthOf(input.value);
  const key = header === undefined ? ok(undefined) : keyOf(header, []);
  if (!key.ok) return key.error;
  // The result of a mutation that has committed is never dropped, so the budget must be checked first.
  if (!budget.allowsGrowth(smallResponseBytes)) return errorAnswer(tooManyResponses);
  return invoke(input.value, key.value).then(answering(options));
}

/** Made outside `call`, whose variables would keep the parsed input alive. */
const answering = (options: CallOptions) => (report: JsonCallReport) => answerOf(report, options);

function answerOf(report: JsonCallReport, { budget, resize, isAction }: CallOptions): Answer {
  if (!report.ok) {
    const { code, message, outcome, retryable, ...details } = report.error;
    const error = reportOf({ code, message, outcome, retryable, details });
    const headers = retryHeaders(error);
    return { ...jsonAnswer(statusOf(error), { ...report, error }), error, ...(headers && { headers }) };
  }
  const answer = jsonAnswer(200, report);
  if ((report.isReplay ?? isAction) === undefined && !budget.admits(lengthOf(answer)))
    return errorAnswer(tooManyResponses);
  resize(lengthOf(answer));
  return answer;
}
