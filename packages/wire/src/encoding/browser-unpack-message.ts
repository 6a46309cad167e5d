import { ok } from '@kimberlite/base';
import { wireError } from '../wire-error.ts';
import { readPlain } from './plain-reader.ts';
import type * as onNode from './unpack-message.ts';

/**
 * The browser's `unpack`, which accepts the same bytes as the one for Node.js. `readPlain` validates as it reads, so
 * the bundle can leave out the separate scan that msgpackr needs.
 */
export const unpack: typeof onNode.unpack = (bytes, valuesMax) => {
  try {
    return ok(readPlain(bytes, true, valuesMax));
  } catch (error) {
    return wireError('shape', `not plain msgpack: ${(error as Error).message}`);
  }
};
