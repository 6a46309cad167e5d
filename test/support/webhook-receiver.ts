import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { cleanUp } from './cleanup.ts';
import { until } from './wait.ts';

/** The part of the receiver's URL that must appear nowhere. */
export const webhookSecret = 'T0KEN-of-the-hook';

/**
 * Collects the messages that it accepts, until the test ends. Its answers quote the URL, as some services' errors do.
 */
export async function startReceiver(host = '127.0.0.1') {
  const server = createServer(async (request, response) => {
    const message = await json(request).catch(() => null);
    if (message !== null && receiver.status === 200) receiver.messages.push(message as Record<string, unknown>);
    response.writeHead(receiver.status, { location: request.url }).end(request.url);
  });
  await once(server.listen(0, host), 'listening');
  cleanUp(() => void server.close().closeAllConnections());
  const eventsOf = (code: string): unknown[] =>
    receiver.messages.flatMap((each) => (each['code'] === code ? each['event'] : []));
  const receiver = {
    url: `http://${host}:${(server.address() as AddressInfo).port}/${webhookSecret}`,
    status: 200,
    messages: [] as Record<string, unknown>[],
    eventsOf,
    gets: (code: string, event = 'warning') =>
      until(`the webhook gets ${event} ${code}`, () => eventsOf(code).at(-1) === event),
  };
  return receiver;
}
