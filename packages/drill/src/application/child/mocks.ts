import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { type AddressInfo, isIPv6 } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { SetupContext, Workload } from '@kimberlite/client/workload';
import { describe } from './context.ts';
import { threw } from './faults.ts';
import { checkKeys, isRecord } from './shape.ts';

export const headersOf = ({ headersDistinct }: IncomingMessage): Headers =>
  new Headers(
    Object.entries(headersDistinct).flatMap(([name, values = []]) =>
      values.map((value): [string, string] => [name, value]),
    ),
  );

const serving =
  (place: string): SetupContext['serve'] =>
  async (handler, address = {}) => {
    if (typeof handler !== 'function') throw new TypeError(`serve takes a function, but got ${describe(handler)}`);
    checkKeys("serve's address", address, ['host', 'port']);
    const { host = '127.0.0.1', port = 0 } = address;
    const server = createServer(async (incoming, outgoing) => {
      // Ignore a request that breaks off, because the drill may kill a node while it is sending.
      const body = await buffer(incoming).catch(() => null);
      if (body === null) return;
      try {
        const init = {
          method: incoming.method ?? 'GET',
          headers: headersOf(incoming),
          body: body.length > 0 ? body : null,
        };
        const response = await handler(new Request(url() + incoming.url, init));
        if (!(response instanceof Response))
          throw new TypeError(`it must return a Response, but returned ${describe(response)}`);
        outgoing
          .writeHead(response.status, [...response.headers].flat())
          .end(Buffer.from(await response.arrayBuffer()));
      } catch (error) {
        threw(`the workload's mock, at ${incoming.method} ${incoming.url?.split('?')[0]},`, error, place);
      }
    });
    const url = (): string => `http://${isIPv6(host) ? `[${host}]` : host}:${(server.address() as AddressInfo).port}`;
    await once(server.listen(port, host), 'listening');
    return url();
  };

/** Runs the module's `setup`, and returns its variables. */
export async function setUp(
  workload: Workload,
  isScratch: boolean,
  place: string,
): Promise<Readonly<Record<string, string>>> {
  const setup = (await workload.setup?.({ isScratch, serve: serving(place) })) ?? {};
  checkKeys('its result', setup, ['env']);
  const { env = {} } = setup;
  if (!isRecord(env)) throw new TypeError(`env must be an object, but is ${describe(env)}`);
  for (const [name, value] of Object.entries(env)) {
    if (String(value).includes('[object Promise]')) throw new TypeError(`env.${name} holds a promise; await it`);
    if (typeof value !== 'string') throw new TypeError(`env.${name} must be a string, but is ${describe(value)}`);
  }
  return env;
}
