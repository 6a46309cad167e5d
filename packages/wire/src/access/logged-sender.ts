import { type Caller, encodeUtf8, sha256Hasher } from '@kimberlite/base';
import {
  type ClientCommand,
  hasFingerprint,
  isTokenOwner,
  type KernelError,
  type LoggedCommand,
  type OutcomeOwner,
  tableNotListed,
  type TokenOwner,
} from '@kimberlite/kernel';
import { unpack } from '../encoding/msgpack.ts';
import { packStable } from '../encoding/stable-msgpack.ts';
import { isInvoke, tenantOf } from '../state-machine/request-load.ts';
import { type Schema, unlistedInCommand } from './related-tables.ts';

// Admission cannot know the references and remembered outcomes that a command will meet when it commits. The primary therefore
// logs the sender's rights with a request that depends on them, as the MessagePack list [[subject, tables], calls].

export interface Sender {
  readonly token: TokenOwner;
  /** The indexes of the request's calls. The log has transactions in their place, which may reach every table. */
  readonly calls: ReadonlySet<unknown>;
}

const unrestricted: TokenOwner = [null, null];
const noRights: TokenOwner = [null, []];
const tokens = new WeakMap<Caller, TokenOwner>();

function tokenOf(caller: Caller | undefined): TokenOwner {
  if (caller === undefined) return unrestricted;
  const { issuer, subject, tables } = caller;
  const token = tokens.get(caller) ?? [
    subject === null ? null : sha256Hasher(encodeUtf8(JSON.stringify([issuer, subject]))),
    // The state takes only well-formed text, so no other name can match anything.
    tables?.filter((name) => !/\p{Surrogate}/u.test(name)) ?? null,
  ];
  tokens.set(caller, token);
  return token;
}

/** Undefined if no outcome of the commands depends on their sender. */
export function encodeSender(caller: Caller | undefined, commands: readonly ClientCommand[]): Uint8Array | undefined {
  const isListed = caller !== undefined && caller.tables !== null;
  const needsSender = (command: ClientCommand): boolean =>
    isInvoke(command) ? command.idempotencyId !== undefined : isListed || hasFingerprint(command);
  if (!commands.some(needsSender)) return undefined;
  const calls = commands.flatMap((command, index) => (isInvoke(command) ? index : []));
  return packStable([calls.length === commands.length ? noRights : tokenOf(caller), calls]);
}

/** Never throws. Malformed bytes give no rights. */
export function decodeSender(bytes: Uint8Array): Sender {
  const decoded = unpack(bytes);
  const [token, calls]: readonly unknown[] = decoded.ok && Array.isArray(decoded.value) ? decoded.value : [];
  return { token: isTokenOwner(token) ? token : noRights, calls: new Set(Array.isArray(calls) ? calls : []) };
}

export const ownerAt = ({ token, calls }: Sender, index: number): OutcomeOwner => (calls.has(index) ? 'call' : token);

/** Rejects a command that can reach an unlisted table through a reference that was added after its admission. */
export function lateDenial(owner: OutcomeOwner, logged: LoggedCommand, schema: Schema): KernelError | undefined {
  const listed = owner === 'call' ? null : owner[1];
  // Only a client's request has a sender.
  const command = logged as ClientCommand;
  const unlisted = listed && unlistedInCommand(listed, command, schema);
  return unlisted === null ? undefined : tableNotListed(tenantOf(command), unlisted.table);
}
