// `@kimberlite/client/embedded`: the SDK inside a node, where it serves the HTTP API, and what the CLI shares with that. It is not public.
import type { Duplex } from 'node:stream';
import { assert, err, ok, type Result } from '@kimberlite/base';
import type { CommandInput, Outcome } from '@kimberlite/language';
import { encodeCommand, validate } from '@kimberlite/wire/client';
import { TokenSource } from './access/token-source.ts';
import { Database } from './api/database.ts';
import { checkCommand } from './calls/command-guards.ts';
import { internals } from './calls/internals.ts';
import { replyShare, rowShare } from './calls/reply-share.ts';
import { retryableWithKey } from './calls/retryable.ts';
import { routedTenant } from './calls/routed-tenant.ts';
import { TableDriver } from './driver/table-driver.ts';
import { type FunctionCalls, functionCalls, type FunctionOptions } from './functions/function-calls.ts';
import { callWithJson, type JsonCallReport } from './functions/json-call.ts';
import type { CallFailure } from './session/failure.ts';
import { rejection } from './session/rejection.ts';
import { nodePlatform } from './transport/node-platform.ts';
import { type Platform, safely } from './transport/socket.ts';

/** Stands for the enclosing node. It is never resolved. */
const ownEndpoint = 'ws://this-node';

/** How a client dials the clusters that its tenants have moved to. */
export interface MovedAccess {
  /** The trusted authorities in PEM format, or undefined for the system's. */
  readonly ca: () => string | undefined;
  readonly requiresTls: boolean;
  readonly headers: () => Record<string, string>;
}

function movedPlatformOf({ ca, requiresTls, headers }: MovedAccess): Platform {
  const network = nodePlatform(undefined, headers);
  const dial: Platform['dial'] = (endpoint, listener) => {
    if (requiresTls && !endpoint.startsWith('wss:')) throw new Error('it does not use TLS');
    return network.dial(endpoint, listener, ca());
  };
  return { ...network, dial: safely(dial, network.defer) };
}

/**
 * Creates a client whose every connection is a stream from `openStream` to the enclosing node. Advertised endpoints count
 * as unreachable, so the client asks that node to forward. Calls wait until it has connected. Only with `moved` does it
 * follow a tenant to another cluster.
 */
export function embeddedClient(token: string | undefined, openStream: () => Duplex, moved?: MovedAccess): Database {
  const here = nodePlatform(openStream);
  const dial: Platform['dial'] = (endpoint, listener) => {
    if (endpoint !== ownEndpoint && !endpoint.startsWith(`${ownEndpoint}/`)) throw new Error('not dialled by nodes');
    return here.dial(endpoint, listener);
  };
  const platform = { ...here, dial: safely(dial, here.defer) };
  const access = {
    platform,
    movedPlatform: moved && movedPlatformOf(moved),
    tokens: new TokenSource(token),
    requiresTls: false,
  };
  return new Database(new TableDriver(access, [ownEndpoint], {}, () => {}), 'auto');
}

export { callWithJson, type JsonCallReport };

/** Calls a tenant's functions with inputs and results as encoded text. */
export function callsOf(client: Database, tenantId: number): FunctionCalls {
  const driver = internals.get(client)?.driver;
  assert(driver !== undefined, 'every client has internals');
  return functionCalls(driver, tenantId);
}

/**
 * Sends a tenant's next calls to the enclosing node again. The cluster that the client had followed it to may be retired, or may have
 * forgotten it.
 */
export function returnHome(client: Database, tenantId: number): void {
  internals.get(client)?.driver.router.routes.delete(tenantId);
}

/** Calls a function with an input that was parsed from JSON. */
export function callFunction(
  client: Database,
  { tenantId, name, input }: { readonly tenantId: number; readonly name: string; readonly input: unknown },
  options: FunctionOptions,
): Promise<JsonCallReport> {
  return callWithJson(input, (text, finish) => callsOf(client, tenantId).call(name, text, options, finish));
}

export interface EncodedCommand {
  readonly packed: Uint8Array;
  /** The fraction of a request's limit on returned rows to reserve for it. */
  readonly replyShare: number;
  readonly isQuery: boolean;
  readonly hasId: boolean;
  readonly isRevocation?: boolean;
  /** The tenant that it follows to another cluster, or 0. */
  readonly tenantId: number;
}

export type CommandResult = Result<Extract<Outcome, { readonly ok: true }>, CallFailure>;

/** `Database.exec` in two steps, for a caller that forms the batches itself. */
export interface CommandSender {
  /** Validates a command that was parsed from JSON. */
  readonly encode: (command: unknown) => Result<EncodedCommand, CallFailure>;
  /** The commands of one event-loop iteration form one request, if they fit and the client has no other calls. */
  readonly send: (command: EncodedCommand, timeoutMs: number) => Promise<CommandResult>;
}

function encoded(packed: Uint8Array, command: CommandInput): Result<EncodedCommand, never> {
  const isQuery = command.type === 'Query';
  const hasId = 'idempotencyId' in command;
  return ok({
    packed,
    replyShare: isQuery ? rowShare : replyShare(command),
    isQuery,
    hasId,
    isRevocation: command.type === 'RevokeTokens',
    tenantId: routedTenant(command),
  });
}

export function commandSender(client: Database): CommandSender {
  const driver = internals.get(client)?.driver;
  assert(driver !== undefined, 'every client has internals');
  return {
    encode: (command) => {
      const mistake = checkCommand(command);
      if (mistake !== null) return err(mistake);
      const shaped = driver.encodeShort(command as CommandInput);
      if (shaped !== null) return encoded(shaped, command as CommandInput);
      const valid = validate(command);
      return valid.ok ? encoded(encodeCommand(valid.value), command as CommandInput) : err(rejection(valid.error));
    },
    send: async ({ packed, hasId, tenantId }, timeoutMs) => {
      const sent = await driver.command(packed, { timeoutMs }, undefined, undefined, tenantId);
      const result = hasId ? retryableWithKey(sent) : sent;
      assert(result.type !== 'answer', 'a command has an outcome');
      return result.type === 'failure' ? err(result.failure) : ok(result.outcome);
    },
  };
}
