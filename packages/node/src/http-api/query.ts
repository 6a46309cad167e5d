import { isNatural, type Role } from '@kimberlite/base';
import { KimberliteError } from '@kimberlite/client';
import { answerOf, awaitTimestamp, encodeJsonQuery } from '@kimberlite/client/embedded';
import type { CallResult } from '@kimberlite/client/internal';
import { isRecord } from '@kimberlite/kernel';
import {
  type Answer,
  errorAnswer,
  type ErrorReport,
  jsonAnswer,
  lengthOf,
  refusal,
  reportOf,
} from '@kimberlite/node-base/answers';
import type { Steps } from '../network/client/input-scheduler.ts';
import { tooManyResponses } from './exec-response.ts';
import { largeLengthOf } from './large-json.ts';
import { parseBody, roleProblem, sizeProblem } from './read-body.ts';
import type { ResponseBudget } from './response-budget.ts';

export interface QueryOptions {
  readonly ask: (tenantId: number, packed: Uint8Array) => Promise<CallResult>;
  /** The protocol version in force. */
  readonly version: number;
  /** The caller's role, if it has a verified token. */
  readonly role: Role | undefined;
  /** Called with the tenant of the query. Returns a refusal, or null. */
  readonly reached: (tenantId: number) => ErrorReport | null;
  readonly budget: ResponseBudget;
  /** Sets the size with which the budget counts this response. */
  readonly resize: (bytes: number) => void;
}

/**
 * Serves `POST /v1/query`. The generator ends once the query is validated and encoded, so the parsed body can be
 * garbage-collected while the query runs.
 */
export function* query(body: Buffer, options: QueryOptions): Steps<Promise<Answer>> {
  const parsed = yield* parseBody(body, false);
  if (!parsed.ok) return Promise.resolve(parsed.error);
  if (!isRecord(parsed.value)) {
    const example = '{"tenantId":1,"table":"patients"}';
    return Promise.resolve(refusal(400, 'WrongUsage', `a query must be a JSON object such as ${example}`));
  }
  const denied = roleProblem(options.role, parsed.value);
  if (denied !== null) return Promise.resolve(denied);
  const tooLarge = sizeProblem(parsed.value);
  if (tooLarge !== null) return Promise.resolve(errorAnswer(tooLarge));
  const { tenantId } = parsed.value;
  const refused = isNatural(tenantId) ? options.reached(tenantId) : null;
  if (refused !== null) return Promise.resolve(errorAnswer(refused));
  yield largeLengthOf(parsed.value);
  try {
    return send(Number(tenantId), encodeJsonQuery(parsed.value, options.version), options).catch(failed);
  } catch (error) {
    return Promise.resolve(failed(error));
  }
}

function failed(error: unknown): Answer {
  if (!(error instanceof KimberliteError)) throw error;
  return errorAnswer(reportOf(error));
}

async function send(
  tenantId: number,
  { packed, at }: ReturnType<typeof encodeJsonQuery>,
  { ask, budget, resize }: QueryOptions,
): Promise<Answer> {
  const askOnce = (): Promise<CallResult> => ask(tenantId, packed);
  const result = await (at !== undefined && 'timestamp' in at ? awaitTimestamp(askOnce) : askOnce());
  const { rows, position, timestamp, cursor, plan } = answerOf(result).answer;
  const answer = jsonAnswer(200, { rows, position, timestamp, cursor, plan });
  if (!budget.admits(lengthOf(answer))) return errorAnswer(tooManyResponses);
  resize(lengthOf(answer));
  return answer;
}
