import { isNatural, type Role } from '@kimberlite/base';
import { type CallOptions, type Database, KimberliteError, type QueryInput } from '@kimberlite/client';
import { isRecord } from '@kimberlite/kernel';
import type { Steps } from '../network/client/input-scheduler.ts';
import {
  type Answer,
  errorAnswer,
  type ErrorReport,
  jsonAnswer,
  lengthOf,
  refusal,
  reportOf,
} from '../callers/answers.ts';
import { tooManyResponses } from './exec-response.ts';
import { largeLengthOf } from './large-json.ts';
import { parseBody, roleProblem, sizeProblem } from './read-body.ts';
import type { ResponseBudget } from './response-budget.ts';

export interface QueryOptions extends CallOptions {
  readonly client: Database;
  /** Of a verified token. */
  readonly role: Role | undefined;
  /** Called with the tenant of the query. Returns a refusal, or null. */
  readonly reached: (tenantId: number) => ErrorReport | null;
  readonly budget: ResponseBudget;
  /** Sets the size with which the budget counts this response. */
  readonly resize: (bytes: number) => void;
}

/** `POST /v1/query`. The steps end when the SDK has validated and encoded the query, so the parsed body is garbage then. */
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
  return send(parsed.value as unknown as QueryInput, options);
}

function send(input: QueryInput, { client, budget, resize, signal, timeoutMs }: QueryOptions): Promise<Answer> {
  return client.query(input, { signal, timeoutMs }).then(
    (document) => {
      const answer = jsonAnswer(200, document);
      if (!budget.admits(lengthOf(answer))) return errorAnswer(tooManyResponses);
      resize(lengthOf(answer));
      return answer;
    },
    (error: unknown) => {
      if (!(error instanceof KimberliteError)) throw error;
      return errorAnswer(reportOf(error));
    },
  );
}
