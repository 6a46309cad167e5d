import { isNatural, isWellFormed, requestBodyBytesMax } from '@kimberlite/base';
import { isRecord } from '@kimberlite/kernel';
import { unpack } from '@kimberlite/wire';
import { nameLengthMax } from './limits.ts';

// The bodies that a machine adds to those of the table kernel. All are MessagePack, with the application's values as
// JSON text. Calls are in calls.ts.

/** A client's query. Without a name, it asks for the machine's name and the version in force. */
export interface Ask {
  readonly type: 'Ask';
  readonly name: string | null;
  readonly input: string | null;
  /** The id that the client claims. Clients of release 0.2.0 send none, and its nodes ignore it. */
  readonly caller: string | null;
}

/** A subscription to a topic, or to the direct messages for the caller `name`. */
export interface Subscribe {
  readonly type: 'Topic' | 'Inbox';
  readonly name: string;
}

/** A command that the primary proposes. `from` is the version to be replaced, or 0 in a new cluster. */
export type SystemCommand =
  | { readonly type: 'FireTimers' }
  | { readonly type: 'SetMachine'; readonly name: string; readonly from: number; readonly version: number };

export const isName = (value: unknown): value is string =>
  typeof value === 'string' && value.length > 0 && value.length <= nameLengthMax && isWellFormed(value);

function decoded(body: Uint8Array): unknown {
  const value = body.length <= requestBodyBytesMax ? unpack(body) : null;
  return value?.ok === true ? value.value : null;
}

/** Decodes a body that is an `Ask`. Like the readers below, it returns null for a body of another kind. */
export function readAsk(body: Uint8Array): Ask | null {
  const value = decoded(body);
  if (!isRecord(value)) return null;
  const { type, name, input, caller } = value;
  const isText = (text: unknown): text is string | null => text === null || typeof text === 'string';
  if (type !== 'Ask' || !isText(name) || !isText(input)) return null;
  return { type, name, input, caller: isName(caller) ? caller : null };
}

export function readSubscribe(body: Uint8Array): Subscribe | null {
  const value = decoded(body);
  if (!isRecord(value)) return null;
  const { type, name } = value;
  return (type === 'Topic' || type === 'Inbox') && isName(name) ? { type, name } : null;
}

export function readSystemCommand(body: Uint8Array): SystemCommand | null {
  const list = decoded(body);
  const value: unknown = Array.isArray(list) ? list[0] : null;
  if (!isRecord(value)) return null;
  const { type, name, from, version } = value;
  if (type === 'FireTimers') return { type };
  const isValid = type === 'SetMachine' && typeof name === 'string' && isNatural(from) && isNatural(version);
  return isValid ? { type, name, from, version } : null;
}
