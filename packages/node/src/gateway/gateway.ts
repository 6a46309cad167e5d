import { isInForce } from '@kimberlite/base';
import {
  type Call,
  type Driver,
  type EncodedCommand,
  type Flights,
  retryableWithKey,
  type Sender,
} from '@kimberlite/client/embedded';
import type { CallResult } from '@kimberlite/client/internal';
import type { ClientQuery } from '@kimberlite/vsr';
import { encodeQueryCall, pack } from '@kimberlite/wire/client';
import type { Awaitable } from '../platform/awaitable.ts';
import { decodeLazily } from './encoded-answer.ts';
import { type Purpose, SdkClients, type SdkClientsOptions } from './sdk-clients.ts';

type Level = ClientQuery['level'];

export interface GatewayOptions extends SdkClientsOptions {
  readonly flights: Flights;
  /** In this node's module. */
  readonly isMutation: (name: string) => boolean;
}

/** What every kind of call has. */
export interface Addressed {
  readonly sender: Sender;
  /** The tenant that it follows to another cluster, or 0. */
  readonly tenantId: number;
  /** As a `performance.now()` value. */
  readonly deadlineMs: number;
}

export interface FunctionCall {
  readonly name: string;
  readonly input: string;
  readonly idempotencyKey: string | undefined;
  readonly retryRejected?: boolean | undefined;
  /** Only a query can have another level than `linearizable`. */
  readonly level: Level;
}

export interface FunctionResult {
  readonly result: CallResult;
  readonly isQuery: boolean;
}

export const linearizable: Level = { type: 'linearizable' };

const hasCode = (result: CallResult, code: string): boolean =>
  result.type === 'failure' && result.failure.code === code;

/** Converts the result of a call. It may run inside the host's flush, so it must neither throw nor send another call at once. */
type Finish<T> = (result: CallResult) => Awaitable<T>;

const unchanged: Finish<CallResult> = (result) => result;

/** Where HTTP requests and the calls of actions and routes enter the cluster. See docs/internals/requests.md#the-gateway. */
export class Gateway {
  readonly clients: SdkClients;
  private readonly options: GatewayOptions;

  constructor(options: GatewayOptions) {
    this.options = options;
    this.clients = new SdkClients(options);
  }

  /** Whether every possible primary takes deliveries. */
  get isDirect(): boolean {
    return isInForce('forwarded-calls', this.options.versionInForce());
  }

  isMutation(name: string): boolean {
    return name === '_schedule' || this.options.isMutation(name);
  }

  /** The mutations that one sender calls in a tenant in one event-loop iteration run in that order. */
  call(to: Addressed, call: FunctionCall): Promise<FunctionResult> {
    const isWeak = call.level.type !== 'linearizable';
    const isQuery = isWeak || !this.isMutation(call.name);
    const finish: Finish<FunctionResult> = (result) =>
      !hasCode(result, 'FunctionNotFound') || isWeak || call.name.startsWith('_')
        ? { result, isQuery }
        : Promise.resolve().then(() => this.callOtherKind(to, call, { result, isQuery }));
    return isQuery ? this.ask(to, call, finish) : this.mutate(to, call, finish);
  }

  /** During a deploy, the primary may have another module than this node. */
  private async callOtherKind(
    to: Addressed,
    call: FunctionCall,
    { result, isQuery }: FunctionResult,
  ): Promise<FunctionResult> {
    const other = await (isQuery ? this.mutate(to, call, unchanged) : this.ask(to, call, unchanged));
    return !isQuery && hasCode(other, 'FunctionNotFound') ? { result, isQuery } : { result: other, isQuery: !isQuery };
  }

  /** The commands that a lane gets in one event-loop iteration form one request, if they fit. A lane has one sender. */
  command(to: Addressed, lane: string, { packed, hasId }: EncodedCommand): Promise<CallResult> {
    const { sender, tenantId, deadlineMs } = to;
    return this.send(
      to,
      `exec ${lane}`,
      (settle) => this.options.flights.command(sender, lane, { packed, isMutation: false, deadlineMs, settle }),
      (driver, timeoutMs) => driver.command(packed, { timeoutMs }, undefined, undefined, tenantId),
      hasId ? retryableWithKey : unchanged,
    );
  }

  /** The query is cancelled when `left` resolves. */
  query(to: Addressed, packed: Uint8Array, left: Promise<void>): Promise<CallResult> {
    const { sender, tenantId, deadlineMs } = to;
    const { flights } = this.options;
    return this.send(
      to,
      'query',
      (settle) => left.then(flights.query(sender, linearizable, { packed, isMutation: false, deadlineMs, settle })),
      (driver, timeoutMs) => {
        const controller = new AbortController();
        void left.then(() => controller.abort('ended'));
        return driver.query(packed, linearizable, { timeoutMs, signal: controller.signal }, tenantId);
      },
      unchanged,
    );
  }

  /** Pending calls fail with `Closed`. */
  close(): Promise<void> {
    this.options.flights.close();
    return this.clients.close();
  }

  private ask<T>(to: Addressed, { name, input, level }: FunctionCall, finish: Finish<T>): Promise<T> {
    const { sender, tenantId, deadlineMs } = to;
    const encode = (token?: string): Uint8Array => encodeQueryCall({ tenantId, name, input, token });
    return this.send(
      to,
      'call',
      (settle) =>
        this.options.flights.query(sender, level, {
          packed: encode(),
          isMutation: false,
          deadlineMs,
          decode: decodeLazily,
          settle,
        }),
      (driver, timeoutMs, token) => driver.query(encode(token), level, { timeoutMs }, tenantId),
      finish,
    );
  }

  private mutate<T>(
    to: Addressed,
    { name, input, idempotencyKey: idempotencyId, retryRejected }: FunctionCall,
    finish: Finish<T>,
  ): Promise<T> {
    const { sender, tenantId, deadlineMs } = to;
    const key = idempotencyId && { idempotencyId, ...(retryRejected && { retryRejected }) };
    const encode = (token?: string): Uint8Array =>
      pack({ type: 'Invoke', tenantId, name, input, ...key, ...(token && { token }) });
    const group = JSON.stringify([tenantId, sender]);
    return this.send(
      to,
      'call',
      (settle) =>
        this.options.flights.command(sender, group, { packed: encode(), isMutation: true, deadlineMs, settle }),
      (driver, timeoutMs, token) => driver.mutation(encode(token), { timeoutMs }, tenantId),
      idempotencyId === undefined ? finish : (result) => finish(retryableWithKey(result)),
    );
  }

  private send<T>(
    { sender, tenantId, deadlineMs }: Addressed,
    purpose: Purpose,
    directly: (settle: Call['settle']) => void,
    byClient: (driver: Driver, timeoutMs: number, token?: string) => Promise<CallResult>,
    finish: Finish<T>,
  ): Promise<T> {
    const useClient = (): Promise<T> => {
      const timeoutMs = Math.max(0, deadlineMs - performance.now());
      return this.clients
        .use(sender, tenantId, purpose, (driver, token) => byClient(driver, timeoutMs, token))
        .then(finish);
    };
    if (!this.isDirect || this.options.fleet.movedError(tenantId) !== undefined) return useClient();
    // A flight settles inside the host's flush, so a client is used only after that.
    return new Promise((resolve) =>
      directly((result) =>
        resolve(tenantId !== 0 && hasCode(result, 'TenantMoved') ? Promise.resolve().then(useClient) : finish(result)),
      ),
    );
  }
}
