import {
  assert,
  commandsPerRequestMax,
  concatBytes,
  err,
  ok,
  requestBodyBytesMax,
  type Result,
} from '@kimberlite/base';
import {
  type Command,
  type CommandInput,
  type KernelError,
  type LoggedCommand,
  type Query,
  validate,
} from '@kimberlite/kernel';
import { pack, unpack, unpackViews } from '../encoding/msgpack.ts';
import { type WireError, wireError } from '../wire-error.ts';

// A request's body is a msgpack array of commands. Each command can be packed when it is issued and the
// packed ones joined when the batch closes, so that the size of a batch is known while it grows.

/** Bytes an array header may take in front of the commands of one request. */
export const batchOverheadBytes = 3;

/** Encodes one command of a request. Throws on functions, symbols and cycles. */
export function encodeCommand(command: Command | CommandInput): Uint8Array {
  return pack(command);
}

/** Joins encoded commands into a request body. An empty list is a no-op that consumes a request number. */
export function joinCommands(packed: readonly Uint8Array[]): Uint8Array {
  const count = packed.length;
  assert(count <= commandsPerRequestMax, 'a request carries no more commands than its bound');
  const header = count < 16 ? Uint8Array.of(0x90 | count) : Uint8Array.of(0xdc, count >> 8, count & 0xff);
  return concatBytes([header, ...packed]);
}

export function encodeCommands(commands: readonly (LoggedCommand | CommandInput)[]): Uint8Array {
  assert(commands.length <= commandsPerRequestMax, 'a request carries no more commands than its bound');
  return pack(commands);
}

/** Of a request. */
export interface Body<C> {
  readonly commands: readonly C[];
  /** What they take on the heap, by and large. */
  readonly heapBytes: number;
}

/**
 * Decodes a request body into unvalidated commands. Byte strings are views of the body; the state copies what it keeps.
 * Deterministic, and never throws.
 */
export function decodeCommands(body: Uint8Array): Result<readonly unknown[], WireError> {
  const decoded = decodeBody(body);
  return decoded.ok ? ok(decoded.value.commands) : decoded;
}

/** Protocol version 1 hashes these messages, and those of `unpackViews`, if such a body reaches the log. */
function decodeBody(body: Uint8Array): Result<Body<unknown>, WireError> {
  if (body.length > requestBodyBytesMax) {
    return wireError('too-large', `a request body of ${body.length} bytes; at most ${requestBodyBytesMax} are allowed`);
  }
  const unpacked = unpackViews(body);
  if (!unpacked.ok) return unpacked;
  const { value, heapBytes } = unpacked.value;
  if (!Array.isArray(value)) return wireError('shape', 'a request body is not a list of commands');
  const commands: readonly unknown[] = value;
  if (commands.length > commandsPerRequestMax) {
    return wireError('shape', `a request of ${commands.length} commands; at most ${commandsPerRequestMax} are allowed`);
  }
  return ok({ commands, heapBytes });
}

/** Encodes a query body. */
export const encodeQuery = (query: Query): Uint8Array => pack(query);

/** Decodes a query body without validating it. Never throws. */
export const decodeQuery = (body: Uint8Array): Result<unknown, WireError> => unpack(body);

/** Why a request was not admitted: a malformed body, or its first invalid command. */
export interface AdmissionError {
  readonly code: WireError['code'] | KernelError['code'];
  readonly message: string;
}

/**
 * Decodes a request body and validates every command. This is the only validation between a client and the log; an
 * accepted body is replicated unchanged.
 */
export function readCommands(body: Uint8Array): Result<Body<Command>, AdmissionError> {
  const decoded = decodeBody(body);
  if (!decoded.ok) return decoded;
  const { commands, heapBytes } = decoded.value;
  const valid: Command[] = [];
  for (const command of commands) {
    const checked = validate(command);
    if (checked.ok) valid.push(checked.value);
    else {
      const { code, message } = checked.error;
      return err({ code, message: commands.length === 1 ? message : `command ${valid.length + 1}: ${message}` });
    }
  }
  return ok({ commands: valid, heapBytes });
}
