import type { ClientMessage } from '@kimberlite/wire';
import type { Checker } from './checker.ts';

type Request = Extract<ClientMessage, { readonly type: 'request' }>['request'];

/** The client requests that have reached any replica. */
export interface ReceivedRequests {
  readonly checker: Checker;
  /** The client that sent its hello on this connection. */
  readonly clientOf: (connection: number) => string | undefined;
  /** Highest request number of the client's session that has reached a replica. */
  readonly highest: (client: string, session: number) => number;
  /** The highest floor that the session has sent. Request numbers below it may be skipped. */
  readonly floor: (client: string, session: number) => number;
  /** Whether two different requests have arrived with this number. */
  readonly isAmbiguous: (client: string, session: number, number: number) => boolean;
}

interface ReceivedSession {
  highest: number;
  floor: number;
  /** By request number: the checksum of the first request that arrived with that number. */
  readonly checksums: Map<number, string>;
  readonly ambiguous: Set<number>;
}

export function trackReceivedRequests(): ReceivedRequests {
  const clients = new Map<number, string>();
  const sessions = new Map<string, ReceivedSession>();
  const sessionOf = (client: string, session: number): ReceivedSession | undefined =>
    sessions.get(`${client}/${session}`);

  const note = (client: string, { session, number, floor, checksum }: Request): void => {
    let known = sessionOf(client, session);
    if (known === undefined) {
      known = { highest: 0, floor: 0, checksums: new Map(), ambiguous: new Set() };
      sessions.set(`${client}/${session}`, known);
    }
    known.highest = Math.max(known.highest, number);
    known.floor = Math.max(known.floor, floor);
    const first = known.checksums.get(number);
    if (first === undefined) known.checksums.set(number, checksum);
    else if (first !== checksum) known.ambiguous.add(number);
  };

  return {
    checker: {
      name: 'replies',
      asked: (_replica, connection, messages) => {
        for (const message of messages) {
          if (message.type === 'hello') clients.set(connection, message.client);
          else if (message.type === 'request' && message.request.session > 0) {
            note(clients.get(connection) ?? '', message.request);
          }
        }
      },
    },
    clientOf: (connection) => clients.get(connection),
    highest: (client, session) => sessionOf(client, session)?.highest ?? 0,
    floor: (client, session) => sessionOf(client, session)?.floor ?? 0,
    isAmbiguous: (client, session, number) => sessionOf(client, session)?.ambiguous.has(number) ?? false,
  };
}
