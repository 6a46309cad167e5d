import { err, ok, visitorAt } from '@kimberlite/base';
import { type Database, KimberliteError } from '@kimberlite/client';
import { callsOf, returnHome } from '@kimberlite/client/embedded';
import { describeThrown } from '../containment/places.ts';
import type { Fleet } from '../fleet/fleet.ts';
import type { OpenLocal } from '../network/client/local-socket.ts';
import { internalToken, relayClient, vouchFor } from '../security/relay.ts';
import type { Job, Question, Reply } from './messages.ts';
import type { TokenSigner } from './token-signer.ts';

/** A client keeps its calls in order, so tenants that share one wait for each other. Each is a connection and a session. */
const relaysMax = 256;

export interface RelaysOptions {
  readonly openLocal: OpenLocal;
  readonly fleet: Fleet;
  readonly signer: TokenSigner;
}

function tokenFor({ tenantId, caller, address, runId }: Job, given: string | undefined): string {
  if (given === undefined) return internalToken(tenantId, caller);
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
  async answer(job: Job, question: Question): Promise<Reply> {
    try {
      if (question.type === 'sign') return ok(await this.options.signer.sign(job.tenantId, question.options));
      const { name, input, idempotencyKey } = question;
      const token = tokenFor(job, question.token);
      const calls = callsOf(this.clientOf(job.tenantId), job.tenantId);
      return await calls.call(name, input, { idempotencyKey, token }, (result, isQuery) => ok({ result, isQuery }));
    } catch (error) {
      const code = error instanceof KimberliteError ? error.code : 'InvalidCommand';
      return err({ code, message: describeThrown(error).message, outcome: 'not-applied', retryable: false });
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.clients.values()].map((client) => client.close()));
  }

  private clientOf(tenantId: number): Database {
    if (this.isClosed) throw new Error('the node has stopped');
    const client = this.clients.get(tenantId % relaysMax) ?? relayClient(this.options.openLocal, this.options.fleet);
    this.clients.set(tenantId % relaysMax, client);
    if (this.options.fleet.hasArrived(tenantId)) returnHome(client, tenantId);
    return client;
  }
}
