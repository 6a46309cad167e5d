import {
  assert,
  commandsPerRequestMax,
  err,
  features,
  ok,
  protocolVersion,
  requestBodyBytesMax,
  type Result,
} from '@kimberlite/base';
import type {
  Command,
  CommandInput,
  KernelError,
  LoggedCommand,
  Parsed,
  ParsedCommand,
  Query,
} from '@kimberlite/language';
import { type KeyRead, parseCommand, plainCommand } from '@kimberlite/language/shapes';
import { validate } from '@kimberlite/language/validation';
import { queryOfGet } from '../compact/key-query.ts';
import { joinCompactBody, msgpackItemBytes, readCompactBody, Unvalidated } from '../compact/request-body.ts';
import { chainedCall, expandedBytes, isShaped, readShapedQuery } from '../compact/shaped-calls.ts';
import { isCompact } from '../compact/marker.ts';
import { pack, unpack, unpackViews } from '../encoding/msgpack.ts';
import { readCompactGet } from '../legacy/read-compact-calls.ts';
import { type WireError, wireError } from '../wire-error.ts';
import { chainPacked, joinPacked } from './function-bodies.ts';
import { cutExpandedBody, describeCall, isExpandedBody, readExpandedBody } from '../compact/expanded-body.ts';

// A request's body is a msgpack array of commands, or compact (see compact/request-body.ts). Each command can be packed
// when it is issued and the packed ones joined when the batch closes, so that the size of a batch is known while it
// grows.

/** Bytes an array header may take in front of the commands of one request. */
export const batchOverheadBytes = 3;

/** An upper bound on what a command adds to a body in which any command is compact. */
export const compactItemBytesMax = (packed: Uint8Array): number =>
  (isShaped(packed) ? expandedBytes(packed) : packed.length) + msgpackItemBytes;

/** Encodes one command of a request. Throws on functions, symbols and cycles. */
export function encodeCommand(command: Command | CommandInput): Uint8Array {
  return pack(command);
}

/**
 * Chains a command from `encodeShapedCommand` or `encodeCommand` to the one before it in its request: if the earlier
 * command is rejected because a limit of its request or op is used up, the chained one is rejected too. In MessagePack,
 * a chained command is wrapped in a list of one item. It needs protocol version 3.
 */
export const chainCommand = (packed: Uint8Array): Uint8Array =>
  isShaped(packed) ? chainedCall(packed) : chainPacked(packed);

const isChained = (command: BodyCommand): boolean =>
  command instanceof Unvalidated && Array.isArray(command.value) && command.value.length === 1;

/** Whether each command of a decoded body is chained, or undefined if none is. */
export const chainsOf = ({ commands, chained }: Body<BodyCommand>): readonly boolean[] | undefined =>
  chained !== undefined || commands.some(isChained)
    ? commands.map((command, i) => chained?.[i] === true || isChained(command))
    : undefined;

/** The command in a body's item, without the one-item list that marks it as chained to the previous command. */
export const unchained = (command: Unvalidated): unknown =>
  isChained(command) ? (command.value as readonly unknown[])[0] : command.value;

/** Joins encoded commands into a request body. An empty list is a no-op that consumes a request number. */
export function joinCommands(packed: readonly Uint8Array[]): Uint8Array {
  const count = packed.length;
  assert(count <= commandsPerRequestMax, 'a request carries no more commands than its bound');
  return packed.some(isCompact) ? joinCompactBody(packed) : joinPacked(packed);
}

export function encodeCommands(commands: readonly (LoggedCommand | CommandInput)[]): Uint8Array {
  assert(commands.length <= commandsPerRequestMax, 'a request carries no more commands than its bound');
  return pack(commands);
}

/** A decoded request body. */
export interface Body<C> {
  readonly commands: readonly C[];
  /** An estimate of the heap that the commands use. */
  readonly heapBytes: number;
  /**
   * The size that the body's shaped calls (see compact/shaped-calls.ts) would have if written out in full. It may far
   * exceed the body's length.
   */
  readonly expandedBytes?: number | undefined;
  /**
   * Whether each command is chained to the previous one (see `chainCommand`). Before validation it omits MessagePack
   * commands, so use `chainsOf` then.
   */
  readonly chained?: readonly boolean[] | undefined;
}

/** A command in a request. A compact one is already validated. */
export type BodyCommand = ParsedCommand | Unvalidated;

/** The command as MessagePack would have delivered it. */
const asPlain = (command: BodyCommand): unknown =>
  command instanceof Unvalidated ? unchained(command) : plainCommand(command);

/**
 * Decodes a request body of either form into unvalidated plain commands. Byte strings may be views of the body. A
 * mutation call that was logged with its writes appears as a short description. Deterministic, and never throws.
 */
export function decodeCommands(body: Uint8Array): Result<readonly unknown[], WireError> {
  const expanded = isExpandedBody(body) ? readExpandedBody(body) : null;
  const decoded = decodeBody(expanded?.ordinary ?? body);
  if (!decoded.ok) return decoded;
  const plain = decoded.value.commands.map(asPlain);
  return ok(expanded?.items.map(({ call }) => (call === undefined ? plain.shift() : describeCall(call))) ?? plain);
}

/**
 * A body with only the first `count` commands of this one, which stay chained as they were. Null if the body has at
 * most `count` commands, or is malformed.
 */
export function cutCommands(body: Uint8Array, count: number): Uint8Array | null {
  if (isExpandedBody(body)) return cutExpandedBody(body, count);
  const decoded = decodeBody(body);
  if (!decoded.ok || decoded.value.commands.length <= count) return null;
  const chained = chainsOf(decoded.value);
  const first = decoded.value.commands.slice(0, count).map(asPlain);
  return pack(first.map((command, i) => (chained?.[i] === true ? [command] : command)));
}

/**
 * Decodes a request body. Under protocol version 1, a compact body counts as malformed MessagePack, as it does on the
 * nodes of that version. Do not reword the errors here or in `unpackViews`: version 1 hashes them if a malformed body
 * reaches the log.
 */
export function decodeBody(
  body: Uint8Array,
  version: number = protocolVersion,
  valuesMax = Number.POSITIVE_INFINITY,
): Result<Body<BodyCommand>, WireError> {
  if (body.length > requestBodyBytesMax) {
    return wireError('too-large', `a request body of ${body.length} bytes; at most ${requestBodyBytesMax} are allowed`);
  }
  if (version >= features['compact-requests'] && isCompact(body)) return readCompactBody(body, version, valuesMax);
  const unpacked = unpackViews(body, valuesMax);
  if (!unpacked.ok) return unpacked;
  const { value, heapBytes } = unpacked.value;
  if (!Array.isArray(value)) return wireError('shape', 'a request body is not a list of commands');
  const commands: readonly unknown[] = value;
  if (commands.length > commandsPerRequestMax) {
    return wireError('shape', `a request of ${commands.length} commands; at most ${commandsPerRequestMax} are allowed`);
  }
  return ok({ commands: commands.map((command) => new Unvalidated(command)), heapBytes });
}

/** Encodes a query body. */
export const encodeQuery = (query: Query): Uint8Array => pack(query);

/** Reads and validates a query body that is not MessagePack. Null if it is malformed. */
export const readBinaryQuery = (body: Uint8Array): Query | KeyRead | null =>
  isShaped(body) ? readShapedQuery(body) : readCompactGet(body);

/** Decodes a query body of any form without validating it. Never throws. */
export function decodeQuery(body: Uint8Array, valuesMax?: number): Result<unknown, WireError> {
  if (!isCompact(body)) return unpack(body, valuesMax);
  const read = readBinaryQuery(body);
  if (read === null) return wireError('shape', 'a compact query is malformed');
  return ok('key' in read ? queryOfGet(read) : read);
}

export const parsed = <C extends LoggedCommand>(
  valid: Result<C, KernelError>,
): Result<Parsed<C['type']>, KernelError> => (valid.ok ? ok(parseCommand(valid.value)) : valid);

/** Why a request was not admitted: a malformed body, or its first invalid command. */
export interface AdmissionError {
  readonly code: WireError['code'] | KernelError['code'];
  readonly message: string;
  /** The index of the first invalid command, if the body has several commands. */
  readonly command?: number;
}

/**
 * Decodes a request body and validates every command. This is the only validation between a client and the log; an
 * accepted body is replicated unchanged.
 */
export function readCommands(body: Uint8Array): Result<Body<ParsedCommand>, AdmissionError> {
  const decoded = decodeBody(body);
  if (!decoded.ok) return decoded;
  const { commands, heapBytes, expandedBytes: expanded } = decoded.value;
  const valid: ParsedCommand[] = [];
  for (const command of commands) {
    const checked = command instanceof Unvalidated ? parsed(validate(unchained(command))) : ok(command);
    if (checked.ok) valid.push(checked.value);
    else {
      const { code, message } = checked.error;
      if (commands.length === 1) return err({ code, message });
      // Keep the `command N:` prefix, because released clients parse it to find the invalid command.
      return err({ code, message: `command ${valid.length + 1}: ${message}`, command: valid.length });
    }
  }
  return ok({ commands: valid, heapBytes, expandedBytes: expanded, chained: chainsOf(decoded.value) });
}
