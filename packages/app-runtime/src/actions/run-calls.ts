import { err, ok, tokenLengthMax, visitorAt } from '@kimberlite/base';
import { defaultTiming } from '@kimberlite/client';
import { failure, type Sender } from '@kimberlite/client/embedded';
import type { SignTokenOptions } from '@kimberlite/functions';
import { runCaller, type StartedCalls } from '@kimberlite/functions/runtime';
import { isName } from '@kimberlite/kernel';
import { describeThrown } from '../containment/places.ts';
import { failureOf } from './action-runs.ts';
import type { RunRequest, Stage } from './run.ts';
import type { Question, Reply } from './protocol/messages.ts';
import type { TokenSigner } from './token-signer.ts';
import type { CallGateway, FunctionResult, HandlerCall } from '../ports/gateway.ts';

export interface RunCallsOptions {
  readonly gateway: () => CallGateway;
  readonly signer: TokenSigner;
  readonly startedCalls?: StartedCalls | undefined;
}

type Call = Omit<Extract<Question, { type: 'call' }>, 'type'>;

const linearizable: HandlerCall['level'] = { type: 'linearizable' };

/** An empty batch of queries, used to check a token. It reads nothing, but is authorized and ordered like any query. */
const emptyRead: Call = { name: '_batch', input: '[]', idempotencyKey: undefined, token: undefined };

/**
 * The most queries that one run has in flight. Each is sent separately, so this bounds what a node's runs send to the
 * primary at once.
 */
const queriesMax = 32;

function senderOf(run: RunRequest, token: string | undefined, ignoresSignOut: boolean): Sender {
  const { address, runId } = run.job;
  const caller =
    token === undefined ? runCaller(run, ignoresSignOut) : token === '' ? visitorAt(address ?? runId) : undefined;
  return { token: token || undefined, caller, address: address ?? 'started', isEncrypted: false, isOfRun: true };
}

const invalid = (error: unknown): Reply =>
  err({ code: 'InvalidCommand', message: describeThrown(error).message, outcome: 'not-applied', retryable: false });

function refusalOf({ name, token }: Call): Reply | null {
  if (!isName(name)) return invalid(new TypeError('name: is not a valid name for a function'));
  if (token === undefined || (token.length <= tokenLengthMax && !/\p{Cs}/u.test(token))) return null;
  return err(failure('Unauthenticated', 'not-applied', `token: must be text of at most ${tokenLengthMax} characters`));
}

/**
 * Serves handlers' requests for calls, tokens and secrets. The tenant always comes from the node's record of the run,
 * never from the child process's message.
 */
export class RunCalls {
  private readonly options: RunCallsOptions;

  constructor(options: RunCallsOptions) {
    this.options = options;
  }

  /** Handles a handler's request for a call, a token or a secret. Never rejects. */
  answer(run: RunRequest, question: Question): Promise<Reply> {
    try {
      if (question.type === 'sign') return this.sign(run, question.options, question.seenUs).catch(invalid);
      if (question.type === 'secret') return this.options.signer.derivedSecret(run.job.tenantId).then(ok, invalid);
      return Promise.resolve(refusalOf(question) ?? this.call(run, question, run.finishesSignOut));
    } catch (error) {
      return Promise.resolve(invalid(error));
    }
  }

  /** A run's calls take effect in the order in which it makes them, also if it does not await them. */
  private call(
    run: RunRequest,
    { name, input, idempotencyKey, retryRejected, token }: Call,
    ignoresSignOut = false,
  ): Promise<Reply> {
    const gateway = this.options.gateway();
    const deadlineMs = performance.now() + defaultTiming.callTimeoutMs;
    const to = { sender: senderOf(run, token?.trim(), ignoresSignOut), tenantId: run.job.tenantId, deadlineMs };
    const send = (): Promise<FunctionResult> =>
      gateway.call(to, { name, input, idempotencyKey, retryRejected, level: linearizable });
    const { begins, results } = this.stageFor(run, gateway.isMutation(name), token);
    const forget = this.options.startedCalls?.add(run.job, name, idempotencyKey);
    const result = begins === null ? send() : begins.then(send);
    const reply = (forget === undefined ? result : result.finally(forget)).then(ok, invalid);
    results.push(reply);
    return reply;
  }

  private stageFor(run: RunRequest, isMutation: boolean, token: string | undefined): Stage {
    const last = run.lastStage;
    if (last?.isMutation === isMutation) {
      const hasSpace = isMutation ? last.begins !== null && last.token === token : last.results.length < queriesMax;
      if (hasSpace) return last;
    }
    const stage: Stage = {
      isMutation,
      token,
      results: [],
      begins: last === undefined ? null : Promise.all(last.results),
    };
    void stage.begins?.then(() => (stage.begins = null));
    run.lastStage = stage;
    return stage;
  }

  /**
   * Signs a token for a handler. A linearizable read then checks the caller's own token, so that a revoked one cannot
   * get a successor from a lagging node. The check comes last, so any later revocation of the subject covers the new
   * token too.
   */
  private async sign(run: RunRequest, options: SignTokenOptions, seenUs: number): Promise<Reply> {
    const token = await this.options.signer.sign(run.job.tenantId, options, seenUs);
    if (run.holder?.isPerCall !== true) return ok(token);
    const denial = failureOf(await this.call(run, emptyRead));
    return denial === null ? ok(token) : err(denial);
  }
}
