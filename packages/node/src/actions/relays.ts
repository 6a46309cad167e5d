import { err, ok, visitorAt } from '@kimberlite/base';
import { type Database, KimberliteError } from '@kimberlite/client';
import { callsOf, returnHome } from '@kimberlite/client/embedded';
import type { SignTokenOptions } from '@kimberlite/functions';
import { describeThrown } from '../containment/places.ts';
import type { Fleet } from '../fleet/fleet.ts';
import type { OpenLocal } from '../network/client/local-socket.ts';
import { internalToken, relayClient, vouchFor } from '../fleet/relay.ts';
import type { RunRequest } from './action-runs.ts';
import type { CallReply, Question, Reply } from './protocol/messages.ts';
import type { TokenSigner } from './token-signer.ts';

/** A client keeps its calls in order, so tenants that share one wait for each other. Each is a connection and a session. */
const relaysMax = 256;

export interface RelaysOptions {
  readonly openLocal: OpenLocal;
  readonly fleet: Fleet;
  readonly signer: TokenSigner;
}

type Call = Omit<Extract<Question, { type: 'call' }>, 'type'>;

/** Reads nothing, but is admitted and ordered like any query. */
const emptyRead: Call = { name: '_batch', input: '[]', idempotencyKey: undefined, token: undefined };

function tokenFor(
  { job: { tenantId, caller, address, runId }, holder }: RunRequest,
  given: string | undefined,
): string {
  if (given === undefined) return internalToken(tenantId, caller, holder);
  return given === '' ? vouchFor(visitorAt(address ?? runId)) : given;
}

/** Answers the questions of handlers. The run decides the tenant, whatever the child sends. */
export class Relays {
  private readonly options: RelaysOptions;
  private readonly clients = new Map<number, Database>();
  private isClosed = false;

  constructor(options: RelaysOptions) {
    this.options = options;
  }

  /** Never rejects. */
  async answer(run: RunRequest, question: Question): Promise<Reply> {
    try {
      return question.type === 'sign' ? await this.sign(run, question.options) : ok(await this.call(run, question));
    } catch (error) {
      const code = error instanceof KimberliteError ? error.code : 'InvalidCommand';
      return err({ code, message: describeThrown(error).message, outcome: 'not-applied', retryable: false });
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.clients.values()].map((client) => client.close()));
  }

  private call(run: RunRequest, { name, input, idempotencyKey, token }: Call): Promise<CallReply> {
    const { tenantId } = run.job;
    const options = { idempotencyKey, token: tokenFor(run, token) };
    return callsOf(this.clientOf(tenantId), tenantId).call(name, input, options, (result, isQuery) => ({
      result,
      isQuery,
    }));
  }

  /**
   * A revoked token must not get a new one from a lagging node, so the primary checks it. The check comes last: a later revocation
   * of the subject then covers the new token too.
   */
  private async sign(run: RunRequest, options: SignTokenOptions): Promise<Reply> {
    const token = await this.options.signer.sign(run.job.tenantId, options);
    if (run.holder?.isPerCall !== true) return ok(token);
    const { result } = await this.call(run, emptyRead);
    return result.type === 'failure' ? err(result.failure) : ok(token);
  }

  private clientOf(tenantId: number): Database {
    if (this.isClosed) throw new Error('the node has stopped');
    const client = this.clients.get(tenantId % relaysMax) ?? relayClient(this.options.openLocal, this.options.fleet);
    this.clients.set(tenantId % relaysMax, client);
    if (this.options.fleet.hasArrived(tenantId)) returnHome(client, tenantId);
    return client;
  }
}
