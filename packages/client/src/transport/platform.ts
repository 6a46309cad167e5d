import { platform as browserPlatform } from './browser-platform.ts';
import type { Platform } from './socket.ts';

// Browser bundles replace this file with browser-platform.ts (`browser` in package.json), to omit Node's modules.

const isNode = (): boolean => typeof process !== 'undefined' && typeof process.versions?.node === 'string';

let loaded: Promise<Platform> | null = null;

/** Returns Node's sockets and checksums on Node, and otherwise the browser's. */
export function platform(): Promise<Platform> {
  loaded ??= isNode() ? import('./node-platform.ts').then(({ nodePlatform }) => nodePlatform()) : browserPlatform();
  return loaded;
}
