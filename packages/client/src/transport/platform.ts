import { crc32, sha256Hasher } from '@kimberlite/base';
import { closeGraceMs, type Platform, safely, type Socket, type SocketListener } from './socket.ts';

function browserPlatform(): Platform {
  const dial = (endpoint: string, listener: SocketListener): Socket => {
    const socket = new WebSocket(endpoint);
    socket.binaryType = 'arraybuffer';
    socket.onopen = listener.onOpen;
    socket.onmessage = (event: MessageEvent<unknown>) => {
      if (event.data instanceof ArrayBuffer) listener.onFrame(new Uint8Array(event.data));
    };
    let ended: (() => void) | null = null;
    socket.onclose = (event) => {
      listener.onClose(event.reason !== '' ? event.reason : 'the connection was closed');
      ended?.();
    };
    return {
      send: (frame) => socket.send(new Uint8Array(frame)),
      unsentBytes: () => socket.bufferedAmount,
      close: () =>
        new Promise((resolve) => {
          if (socket.readyState === WebSocket.CLOSED) return resolve();
          ended = resolve;
          setTimeout(resolve, closeGraceMs);
          socket.close(1000);
        }),
    };
  };
  const turns: (() => void)[] = [];
  const channel = new MessageChannel();
  channel.port1.onmessage = () => turns.shift()?.();
  const defer: Platform['defer'] = (turn) => {
    turns.push(turn);
    channel.port2.postMessage(null);
  };
  return {
    dial: safely(dial, defer),
    awaitsDns: () => false,
    defer,
    hasher: sha256Hasher,
    crc32,
    origin: typeof location === 'undefined' ? null : location.origin,
  };
}

export const isNode = (): boolean => typeof process !== 'undefined' && typeof process.versions?.node === 'string';

let loaded: Promise<Platform> | null = null;

/** Node's sockets and checksums where there are any, else the browser's. */
export function platform(): Promise<Platform> {
  // Bundles for browsers leave that file out (`browser` in package.json): they cannot have node's modules in them.
  loaded ??= isNode()
    ? import('./node-platform.ts').then(({ nodePlatform }) => nodePlatform())
    : Promise.resolve(browserPlatform());
  return loaded;
}
