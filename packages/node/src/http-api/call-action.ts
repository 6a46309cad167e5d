import type { AdmittedCall } from '@kimberlite/app-runtime';
import type { CallResult } from '@kimberlite/client/internal';
import type { Answer, ErrorReport } from '@kimberlite/node-base/answers';
import type { Steps } from '../network/client/input-scheduler.ts';
import { call, type CallOptions } from './call.ts';
import { bodyProblem, readBody } from './read-body.ts';
import type { HttpRequest } from '../network/client/simple-request.ts';

// `POST /v1/call/NAME` for an action. It may run for minutes, so it has the limits of actions in place of those of HTTP
// requests.

export interface CallActionOptions extends Pick<CallOptions, 'budget' | 'resize'> {
  readonly timeoutMs: number;
  readonly schedule: <T>(steps: Steps<T>) => Promise<T>;
  /** Passes the request on to the tenant's cluster. */
  readonly forward: (body: Buffer, moved: ErrorReport) => Promise<Answer | null>;
}

function awaitAction(
  admitted: AdmittedCall,
  input: string,
  key: string | undefined,
  timeoutMs: number,
): Promise<CallResult> {
  const run = admitted.run(input, key);
  return new Promise((resolve) => {
    const message = `the action has not ended within ${timeoutMs} ms, and may still take effect; raise timeoutMs`;
    const timer = setTimeout(() => {
      resolve({ type: 'failure', failure: { code: 'Timeout', message, outcome: 'unknown', retryable: false } });
      run.left();
    }, timeoutMs);
    void run.ended.then((end) => {
      clearTimeout(timer);
      resolve(admitted.resultOf(end));
    });
  });
}

export async function callAction(
  request: HttpRequest,
  admitted: AdmittedCall,
  options: CallActionOptions,
): Promise<Answer | null> {
  const { budget, resize, timeoutMs, schedule } = options;
  const invoke: CallOptions['invoke'] = async (input, key) => ({
    result: await awaitAction(admitted, input, key, timeoutMs),
  });
  try {
    const problem = bodyProblem(request);
    if (problem !== null) return problem;
    const body = await readBody(request, admitted.reserve);
    if (!body.ok) return body.error;
    if (admitted.moved !== undefined) return await options.forward(body.value, admitted.moved);
    return await schedule(call(body.value, request.headers['idempotency-key']?.toString(), { invoke, budget, resize }));
  } finally {
    admitted.release();
  }
}
