// `@kimberlite/client/embedded`: the SDK inside a node, where it serves the HTTP API. It is not public.
import type { Duplex } from 'node:stream';
import { TokenSource } from '../access/token-source.ts';
import { Database } from '../api/database.ts';
import { Driver } from './driver.ts';
import { nodePlatform } from './node-platform.ts';
import { type Platform, safely } from './socket.ts';

/** Stands for the enclosing node. It is never resolved. */
const ownEndpoint = 'ws://this-node';

/**
 * Creates a client whose every connection is a stream from `openStream` to the enclosing node. Advertised endpoints count
 * as unreachable, so the client asks that node to forward. Calls wait until it has connected.
 */
export function embeddedClient(token: string | undefined, openStream: () => Duplex): Database {
  const here = nodePlatform(openStream);
  const dial: Platform['dial'] = (endpoint, listener) => {
    if (endpoint !== ownEndpoint && !endpoint.startsWith(`${ownEndpoint}/`)) throw new Error('not dialled by nodes');
    return here.dial(endpoint, listener);
  };
  const platform = { ...here, dial: safely(dial, here.defer) };
  const access = { platform, tokens: new TokenSource(token), requiresTls: false };
  return new Database(new Driver(access, [ownEndpoint], {}, () => {}), 'auto');
}
