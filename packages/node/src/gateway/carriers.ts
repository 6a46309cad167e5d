import type { Call, Driver, Flights, Sender } from '@kimberlite/client/embedded';
import type { CallResult } from '@kimberlite/client/internal';
import type { ClientQuery } from '@kimberlite/vsr';
import type { Awaitable } from '../platform/awaitable.ts';
import type { Purpose, SdkClients } from './sdk-clients.ts';

export type Level = ClientQuery['level'];

/** What every kind of call has. */
export interface Addressed {
  readonly sender: Sender;
  /** The call's tenant, so that the call can follow it to another cluster. 0 if it has none. */
  readonly tenantId: number;
  /** When the call times out, as a `performance.now()` value. */
  readonly deadlineMs: number;
}

interface Write {
  readonly type: 'command' | 'mutation';
  /**
   * An ordering key. Writes with the same key that are submitted in one event-loop iteration run in the order of
   * submission.
   */
  readonly group: string;
}

interface Read {
  readonly type: 'query';
  readonly level: Level;
  /** A cheaper decoder of the answer, which a carrier may use. */
  readonly decode?: Call['decode'];
  /** The query is cancelled when this resolves. */
  readonly left?: Promise<void>;
}

/** A call in the form that every carrier takes. */
export type Outgoing = (Write | Read) & {
  readonly purpose: Purpose;
  /**
   * Encodes the call. On a connection that several senders share, it receives the sender's token and must include it.
   */
  readonly encode: (token?: string) => Uint8Array;
};

/** Converts a call's result. It may run inside the host's flush, so it must not throw or send another call at once. */
export type Finish<T> = (result: CallResult) => Awaitable<T>;

/** Takes a call to a replica that serves it, through refusals and failovers. */
export type Carrier = <T>(to: Addressed, call: Outgoing, finish: Finish<T>) => Promise<T>;

/**
 * The usual `Carrier`, which sends calls without a connection for each sender. It needs protocol version 5, and reaches
 * only this cluster.
 */
export function flightCarrier(flights: Flights): Carrier {
  return ({ sender, deadlineMs }, call, finish) =>
    new Promise((resolve) => {
      const packed = call.encode();
      const settle = (result: CallResult): void => resolve(finish(result));
      if (call.type !== 'query')
        return flights.command(sender, call.group, {
          packed,
          isMutation: call.type === 'mutation',
          deadlineMs,
          settle,
        });
      const { level, decode, left } = call;
      const cancel = flights.query(sender, level, { packed, isMutation: false, deadlineMs, decode, settle });
      void left?.then(cancel);
    });
}

/**
 * The fallback `Carrier`, which sends calls through SDK clients. It works with every protocol version, and can follow a
 * tenant to another cluster.
 */
export function clientCarrier(clients: SdkClients): Carrier {
  return (to, call, finish) =>
    clients
      .use(to.sender, to.tenantId, call.purpose, (driver, token) => sendWith(driver, to, call, token))
      .then(finish);
}

function sendWith(
  driver: Driver,
  { tenantId, deadlineMs }: Addressed,
  call: Outgoing,
  token?: string,
): Promise<CallResult> {
  const packed = call.encode(token);
  const timeoutMs = Math.max(0, deadlineMs - performance.now());
  if (call.type === 'query')
    return driver.query(packed, call.level, { timeoutMs, ...(call.left && { signal: signalOf(call.left) }) }, tenantId);
  if (call.type === 'mutation') return driver.mutation(packed, { timeoutMs }, tenantId);
  return driver.command(packed, { timeoutMs }, undefined, undefined, tenantId);
}

function signalOf(left: Promise<void>): AbortSignal {
  const controller = new AbortController();
  void left.then(() => controller.abort('ended'));
  return controller.signal;
}
