import { type Caller, encodeUtf8, isInForce, sha256Hasher } from '@kimberlite/base';
import {
  type ClientCommand,
  hasFingerprint,
  isShare,
  isTokenOwner,
  type KernelError,
  type LoggedCommand,
  type OutcomeOwner,
  tableNotListed,
  type TokenOwner,
} from '@kimberlite/kernel';
import type { ProposedRequest } from '@kimberlite/vsr';
import { packStable, unpack } from '@kimberlite/wire/internal';
import { isInvoke, tenantOf } from '../state-machine/request-load.ts';
import { shareOf } from './key-share.ts';
import { type Schema, unlistedInCommand } from './related-tables.ts';

// Some rights can be checked only when a command commits: by then a table may have a new reference, or the command's
// idempotency key may have a stored outcome. The primary therefore logs the sender's rights with a request that depends
// on them, as the MessagePack list [[subject, tables], calls]. From protocol version 6, a request with idempotency keys
// adds the list of its callers' shares.

export interface Sender {
  readonly token: TokenOwner;
  /**
   * The indexes of the request's mutation calls. The log has transactions in their place, which may reach every table
   * whatever the token lists.
   */
  readonly calls: ReadonlySet<unknown>;
  /** The id under which each command's idempotency key is counted (see `shareOf`), or a single id for all commands. */
  readonly shares: readonly (string | undefined)[];
}

const unrestricted: TokenOwner = [null, null];
const noRights: TokenOwner = [null, []];
const tokens = new WeakMap<Caller, TokenOwner>();

function tokenOf(caller: Caller | undefined): TokenOwner {
  if (caller === undefined) return unrestricted;
  const { issuer, subject, tables } = caller;
  const token = tokens.get(caller) ?? [
    subject === null ? null : sha256Hasher(encodeUtf8(JSON.stringify([issuer, subject]))),
    // Drop names with lone surrogates. The state stores only well-formed text, so they could match no table.
    tables?.filter((name) => !/\p{Surrogate}/u.test(name)) ?? null,
  ];
  tokens.set(caller, token);
  return token;
}

type Callers = Pick<ProposedRequest, 'caller' | 'callers'>;

const hasKey = (command: ClientCommand): boolean => 'idempotencyId' in command && command.idempotencyId !== undefined;

/**
 * The `shareOf` id for each command, or a single id if all have the same caller. Undefined if no command has both an
 * idempotency key and a caller with such an id.
 */
function sharesOf({ caller, callers }: Callers, commands: readonly ClientCommand[]): (string | null)[] | undefined {
  if ((caller === undefined && callers === undefined) || !commands.some(hasKey)) return undefined;
  const shares =
    callers === undefined
      ? [shareOf(caller)]
      : commands.map((command, index) => (hasKey(command) ? shareOf(callers.get(index) ?? caller) : null));
  return shares.some((share) => share !== null) ? shares : undefined;
}

/** Encodes the sender's rights for the log. Returns undefined if no outcome of the commands depends on them. */
export function encodeSender(
  request: Callers,
  commands: readonly ClientCommand[],
  version: number,
): Uint8Array | undefined {
  const { caller } = request;
  const shares = isInForce('key-shares', version) ? sharesOf(request, commands) : undefined;
  const isListed = caller !== undefined && caller.tables !== null;
  const needsSender = (command: ClientCommand): boolean =>
    isInvoke(command) ? command.idempotencyId !== undefined : isListed || hasFingerprint(command);
  if (shares === undefined && !commands.some(needsSender)) return undefined;
  const calls = commands.flatMap((command, index) => (isInvoke(command) ? index : []));
  const token = calls.length === commands.length ? noRights : tokenOf(caller);
  return packStable(shares === undefined ? [token, calls] : [token, calls, shares]);
}

/** Never throws. Malformed bytes give no rights. */
export function decodeSender(bytes: Uint8Array): Sender {
  const decoded = unpack(bytes);
  const [token, calls, shares]: readonly unknown[] = decoded.ok && Array.isArray(decoded.value) ? decoded.value : [];
  return {
    token: isTokenOwner(token) ? token : noRights,
    calls: new Set(Array.isArray(calls) ? calls : []),
    shares: Array.isArray(shares) ? shares.map((share) => (isShare(share) ? share : undefined)) : [],
  };
}

export const ownerAt = ({ token, calls }: Sender, index: number): OutcomeOwner => (calls.has(index) ? 'call' : token);

export const shareAt = ({ shares }: Sender, index: number): string | undefined =>
  shares[shares.length === 1 ? 0 : index];

/**
 * Rejects a command that can reach a table that its token does not list, through a reference that was added after the
 * command's admission.
 */
export function lateDenial(owner: OutcomeOwner, logged: LoggedCommand, schema: Schema): KernelError | undefined {
  const listed = owner === 'call' ? null : owner[1];
  // The cast is safe, because only a client's request has a sender, and so an `owner`.
  const command = logged as ClientCommand;
  const unlisted = listed && unlistedInCommand(listed, command, schema);
  return unlisted === null ? undefined : tableNotListed(tenantOf(command), unlisted.table);
}
