import { ok } from '@kimberlite/base';
import { wireError } from '../wire-error.ts';
import { readPlain } from './plain-reader.ts';
import type * as onNode from './unpack-message.ts';

/** Accepts the same bytes as on Node. Only msgpackr needs a scan first, so a browser bundle leaves that out. */
export const unpack: typeof onNode.unpack = (bytes, valuesMax) => {
  try {
    return ok(readPlain(bytes, true, valuesMax));
  } catch (error) {
    return wireError('shape', `not plain msgpack: ${(error as Error).message}`);
  }
};
