import { isNatural, tokenLengthMax } from '@kimberlite/base';
import { pack, unpack } from '../encoding/msgpack.ts';

// The body of a query or a watch that calls a function is the MessagePack list [tenant id, name, input, token?]. No other query
// or filter is a list. The answer has one row, whose `json` is the result.

/** A call to a query function. */
export interface QueryCall {
  readonly tenantId: number;
  /** Null asks for the kind of each function. */
  readonly name: string | null;
  /** JSON text. */
  readonly input: string;
  /** As in an Invoke. Since protocol version 4. */
  readonly token?: string | undefined;
}

/** The MessagePack header of a list with three items. */
const header = 0x93;
/** The list and its items. A body with more values is refused before they are decoded. */
const callValues = 5;

export const hasCallToken = (body: Uint8Array): boolean => body[0] === header + 1;

export const encodeQueryCall = ({ tenantId, name, input, token }: QueryCall): Uint8Array =>
  new Uint8Array(pack(token === undefined ? [tenantId, name, input] : [tenantId, name, input, token]));

/** Null if the body is anything else. Never throws. */
export function readQueryCall(body: Uint8Array): QueryCall | null {
  const list = body[0] === header || hasCallToken(body) ? unpack(body, callValues) : null;
  if (list?.ok !== true) return null;
  const [tenantId, name, input, token] = list.value as readonly unknown[];
  const isCall = isNatural(tenantId) && (name === null || typeof name === 'string') && typeof input === 'string';
  if (!isCall) return null;
  if (!hasCallToken(body)) return { tenantId, name, input };
  return typeof token === 'string' && token.length <= tokenLengthMax ? { tenantId, name, input, token } : null;
}
