import { decodeUtf8, isNatural, tokenLengthMax } from '@kimberlite/base';
import { ItemReader } from '../encoding/item-reader.ts';
import { pack, unpack } from '../encoding/msgpack.ts';

// The body of a query or a watch that calls a function is the MessagePack list [tenant id, name, input, token?]. No
// other query or filter is a list. The answer has one row, whose `json` is the result.

/** A call to a query function. */
export interface QueryCall {
  readonly tenantId: number;
  /** The function's name. Null asks for a list of all functions and their kinds instead. */
  readonly name: string | null;
  /** JSON text. */
  readonly input: string;
  /**
   * A token for this call alone, which replaces the connection's, as in an `Invoke` command. Since protocol version 4.
   */
  readonly token?: string | undefined;
}

/**
 * With this input, a call without a name asks for the cluster's time in microseconds. Nodes before protocol version 7
 * answer with the list of functions.
 */
export const clockInput = 'clock';

/** The MessagePack header of a list with three items. */
const header = 0x93;
/**
 * The most MessagePack values in a call: the list itself and its four items. A body with more is refused before they
 * are decoded.
 */
const callValues = 5;

export const hasCallToken = (body: Uint8Array): boolean => body[0] === header + 1;

export const encodeQueryCall = ({ tenantId, name, input, token }: QueryCall): Uint8Array =>
  new Uint8Array(pack(token === undefined ? [tenantId, name, input] : [tenantId, name, input, token]));

/** The items of a list that has a number and then only texts. `unpack` would take several times as long. */
function usualItems(body: Uint8Array): readonly unknown[] | null {
  const reader = new ItemReader(body, 1);
  const tenantId = reader.number();
  const text = (): string | undefined => {
    const from = reader.text();
    return Number.isNaN(from) ? undefined : decodeUtf8(body, from, reader.at);
  };
  const items = [tenantId, text(), text(), hasCallToken(body) ? text() : ''];
  return Number.isNaN(tenantId) || items.includes(undefined) || reader.at !== body.length ? null : items;
}

function anyItems(body: Uint8Array): readonly unknown[] {
  const list = unpack(body, callValues);
  return list.ok ? (list.value as readonly unknown[]) : [];
}

/** Null if the body is anything else. Never throws. */
export function readQueryCall(body: Uint8Array): QueryCall | null {
  if (body[0] !== header && !hasCallToken(body)) return null;
  const [tenantId, name, input, token] = usualItems(body) ?? anyItems(body);
  const isCall = isNatural(tenantId) && (name === null || typeof name === 'string') && typeof input === 'string';
  if (!isCall) return null;
  if (!hasCallToken(body)) return { tenantId, name, input };
  return typeof token === 'string' && token.length <= tokenLengthMax ? { tenantId, name, input, token } : null;
}
