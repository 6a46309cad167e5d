import type * as engine from './msgpack-engine.ts';
import { readPlain } from './plain-reader.ts';
import { packStable } from './stable-msgpack.ts';

// Replaces `msgpack-engine.ts` in browser bundles, where msgpackr's size matters more than its speed.

export const write: typeof engine.write = packStable;
export const read: typeof engine.read = readPlain;
