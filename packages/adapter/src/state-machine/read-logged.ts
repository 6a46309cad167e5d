import { isInForce, ok, protocolVersion, type Result } from '@kimberlite/base';
import {
  guardedBy,
  type KernelError,
  type Parsed,
  type ParsedCommand,
  readInternal,
  validateInVersion,
} from '@kimberlite/kernel';
import { type AppliedRequest, systemClient } from '@kimberlite/vsr';
import {
  type Body,
  chainsOf,
  decodeBody,
  isExpandedBody,
  parsed,
  readExpandedBody,
  unchained,
  Unvalidated,
  type WireError,
  wireError,
} from '@kimberlite/wire/internal';
import { isInvoke } from './request-load.ts';

type Request = Pick<AppliedRequest, 'body' | 'client'>;

export type Logged = Pick<Body<Result<Parsed, KernelError>>, 'commands' | 'chained'>;

/** Decodes a request, and validates each command by the protocol version in force. */
function readOrdinary({ body, client }: Request, version: number): Result<Logged, WireError> {
  const decoded = decodeBody(body, version);
  if (!decoded.ok) return decoded;
  const items = decoded.value.commands;
  const chained = isInForce('chained-commands', version) ? chainsOf(decoded.value) : undefined;
  const read = (value: unknown): Result<Parsed, KernelError> =>
    client === systemClient ? readInternal(value, version) : parsed(validateInVersion(value, version));
  const commands = items.map((item) =>
    item instanceof Unvalidated ? read(chained === undefined ? item.value : unchained(item)) : ok(item),
  );
  return ok({ commands, chained });
}

/** Most expanded requests have only calls, so their ordinary body is MessagePack's empty list. */
const isEmptyList = (body: Uint8Array): boolean => body.length === 1 && body[0] === 0x90;
const noCommands: Result<Logged, WireError> = ok({ commands: [], chained: undefined });

function readExpanded({ body, client }: Request, version: number): Result<Logged, WireError> {
  const malformed = () => wireError('shape', 'an expanded request is malformed');
  const expanded = readExpandedBody(body);
  if (expanded === null) return malformed();
  const others = isEmptyList(expanded.ordinary)
    ? noCommands
    : readOrdinary({ body: expanded.ordinary, client }, version);
  if (!others.ok) return others;
  const commands: Result<Parsed, KernelError>[] = [];
  const chained: boolean[] = [];
  let next = 0;
  for (const { call, isChained, guard } of expanded.items) {
    const command = call === undefined ? others.value.commands[next] : ok(call);
    if (command === undefined) return malformed();
    if (guard === undefined || !command.ok) commands.push(command);
    else if (command.value.type !== 'Transaction') return malformed();
    // A guarded transaction with an idempotency key needs a fingerprint. Otherwise the key would be remembered with the
    // hash of the whole command.
    else if (command.value.idempotencyId !== undefined && command.value.fingerprint === undefined) return malformed();
    else commands.push(ok(guardedBy(guard, command.value)));
    chained.push(call === undefined ? others.value.chained?.[next] === true : isChained);
    if (call === undefined) next += 1;
  }
  return ok({ commands, chained });
}

/** The commands of a request in the log. `admitted` is what this replica has read of the client's body, if anything. */
export function readLogged(
  request: Request,
  version: number,
  admitted: Body<ParsedCommand> | undefined,
): Result<Logged, WireError> {
  if (isExpandedBody(request.body) && isInForce('logged-runs', version)) return readExpanded(request, version);
  // Reuse the admitted commands only if the newest version is in force. Admission validates by that version, which may
  // accept more than an older one.
  const isUsable = admitted !== undefined && version >= protocolVersion && !wasExpanded(admitted, version);
  return isUsable
    ? ok({ commands: admitted.commands.map(ok), chained: admitted.chained })
    : readOrdinary(request, version);
}

/**
 * Whether the primary has replaced the request's calls with transactions. The checksum stays the same, so the admitted
 * commands must not be taken for the logged ones.
 */
export const wasExpanded = ({ commands }: Body<ParsedCommand>, version: number): boolean =>
  isInForce('expanded-requests', version) && commands.some(isInvoke);
