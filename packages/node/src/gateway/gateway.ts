import type { CallGateway, FunctionResult } from '@kimberlite/app-runtime/ports';
import { isInForce } from '@kimberlite/base';
import { type EncodedCommand, type Flights, retryableWithKey } from '@kimberlite/client/embedded';
import type { CallResult } from '@kimberlite/client/internal';
import { decodeLazily } from '@kimberlite/node-base/encoded-answer';
import { encodeQueryCall, pack } from '@kimberlite/wire/client';
import {
  type Addressed,
  type Carrier,
  clientCarrier,
  type Finish,
  flightCarrier,
  type Level,
  type Outgoing,
} from './carriers.ts';
import { SdkClients, type SdkClientsOptions } from './sdk-clients.ts';

export interface GatewayOptions extends SdkClientsOptions {
  readonly flights: Flights;
  /** Whether this node's module defines the name as a mutation. */
  readonly isMutation: (name: string) => boolean;
}

export interface FunctionCall {
  readonly name: string;
  readonly input: string;
  readonly idempotencyKey: string | undefined;
  readonly retryRejected?: boolean | undefined;
  /** The consistency level. A mutation always has `linearizable`. */
  readonly level: Level;
}

export const linearizable: Level = { type: 'linearizable' };

const hasCode = (result: CallResult, code: string): boolean =>
  result.type === 'failure' && result.failure.code === code;

const unchanged: Finish<CallResult> = (result) => result;

/**
 * Where HTTP requests and the calls of actions and routes enter the cluster. See
 * docs/internals/requests.md#the-gateway.
 */
export class Gateway implements CallGateway {
  readonly clients: SdkClients;
  private readonly options: GatewayOptions;
  private readonly byFlight: Carrier;
  private readonly byClient: Carrier;

  constructor(options: GatewayOptions) {
    this.options = options;
    this.clients = new SdkClients(options);
    this.byFlight = flightCarrier(options.flights);
    this.byClient = clientCarrier(this.clients);
  }

  /** Whether the protocol version in force lets this node pass calls straight to any primary, without an SDK client. */
  get isDirect(): boolean {
    return isInForce('forwarded-calls', this.options.versionInForce());
  }

  isMutation(name: string): boolean {
    return name === '_schedule' || this.options.isMutation(name);
  }

  /**
   * Calls a query or a mutation by name. Mutations that one sender submits for one tenant in one event-loop iteration
   * run in the order of submission.
   */
  call(to: Addressed, call: FunctionCall): Promise<FunctionResult> {
    const isWeak = call.level.type !== 'linearizable';
    const isQuery = isWeak || !this.isMutation(call.name);
    const finish: Finish<FunctionResult> = (result) =>
      !hasCode(result, 'FunctionNotFound') || isWeak || call.name.startsWith('_')
        ? { result, isQuery }
        : Promise.resolve().then(() => this.callOtherKind(to, call, { result, isQuery }));
    return isQuery ? this.ask(to, call, finish) : this.mutate(to, call, finish);
  }

  /**
   * Retries a query as a mutation, or the reverse. During a deploy, the primary's module may define the function
   * differently from this node's.
   */
  private async callOtherKind(
    to: Addressed,
    call: FunctionCall,
    { result, isQuery }: FunctionResult,
  ): Promise<FunctionResult> {
    const other = await (isQuery ? this.mutate(to, call, unchanged) : this.ask(to, call, unchanged));
    return !isQuery && hasCode(other, 'FunctionNotFound') ? { result, isQuery } : { result: other, isQuery: !isQuery };
  }

  /**
   * Sends a command. Commands with the same `lane` that are submitted in one event-loop iteration share one request, if
   * they fit. All commands of a lane must have the same sender.
   */
  command(to: Addressed, lane: string, { packed, hasId }: EncodedCommand): Promise<CallResult> {
    const call: Outgoing = { type: 'command', purpose: `exec ${lane}`, group: lane, encode: () => packed };
    return this.send(to, call, hasId ? retryableWithKey : unchanged);
  }

  /** The query is cancelled when `left` resolves. */
  query(to: Addressed, packed: Uint8Array, left: Promise<void>): Promise<CallResult> {
    return this.send(
      to,
      { type: 'query', purpose: 'query', level: linearizable, left, encode: () => packed },
      unchanged,
    );
  }

  /** Pending calls fail with `Closed`. */
  close(): Promise<void> {
    this.options.flights.close();
    return this.clients.close();
  }

  private ask<T>(to: Addressed, { name, input, level }: FunctionCall, finish: Finish<T>): Promise<T> {
    const encode = (token?: string): Uint8Array => encodeQueryCall({ tenantId: to.tenantId, name, input, token });
    return this.send(to, { type: 'query', purpose: 'call', level, decode: decodeLazily, encode }, finish);
  }

  private mutate<T>(
    to: Addressed,
    { name, input, idempotencyKey: idempotencyId, retryRejected }: FunctionCall,
    finish: Finish<T>,
  ): Promise<T> {
    const { sender, tenantId } = to;
    const key = idempotencyId && { idempotencyId, ...(retryRejected && { retryRejected }) };
    const encode = (token?: string): Uint8Array =>
      pack({ type: 'Invoke', tenantId, name, input, ...key, ...(token && { token }) });
    const group = JSON.stringify([tenantId, sender]);
    return this.send(
      to,
      { type: 'mutation', purpose: 'call', group, encode },
      idempotencyId === undefined ? finish : (result) => finish(retryableWithKey(result)),
    );
  }

  private send<T>(to: Addressed, call: Outgoing, finish: Finish<T>): Promise<T> {
    if (!this.isDirect || this.options.fleet.movedError(to.tenantId) !== undefined)
      return this.byClient(to, call, finish);
    return this.byFlight(to, call, (result) => {
      if (to.tenantId === 0 || !hasCode(result, 'TenantMoved')) return finish(result);
      // The tenant has moved, so retry through an SDK client. Defer that, because this callback runs inside the host's
      // flush.
      return Promise.resolve().then(() => this.byClient(to, call, finish));
    });
  }
}
