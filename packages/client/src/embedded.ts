// `@kimberlite/client/embedded`: the parts of the SDK that a node uses, and what the CLI shares with that. It is not
// public.
import type { Duplex } from 'node:stream';
import { assert, err, features, isInForce, ok, type Result } from '@kimberlite/base';
import type { CommandInput, Outcome, Query } from '@kimberlite/language';
import {
  encodeCommand,
  encodeQuery,
  encodeShapedCommand,
  encodeShapedQuery,
  validate,
  validateQuery,
} from '@kimberlite/wire/client';
import { TokenSource } from './access/token-source.ts';
import type { Database } from './api/database.ts';
import { checkCommand } from './calls/command-guards.ts';
import { convertInput, untyped } from './calls/convert-input.ts';
import { internals } from './calls/internals.ts';
import { replyShare, rowShare } from './calls/reply-share.ts';
import { routedTenant } from './calls/routed-tenant.ts';
import type { Driver } from './driver/driver.ts';
import { TableDriver } from './driver/table-driver.ts';
import { functionCalls, type FunctionOptions } from './functions/function-calls.ts';
import { callWithJson, type JsonCallReport } from './functions/json-call.ts';
import { type CallFailure, failure, KimberliteError } from './session/failure.ts';
import { rejection } from './session/rejection.ts';
import { nodePlatform } from './transport/node-platform.ts';
import { type Platform, safely } from './transport/socket.ts';

export { definitionsOf, readCatalogue, refusalOf, type Survey, TenantMigration } from './api/migrate.ts';
export { awaitTimestamp } from './calls/await-timestamp.ts';
export { answerOf } from './calls/read-results.ts';
export { retryableWithKey } from './calls/retryable.ts';
export { failedReport, successText } from './functions/json-call.ts';
export { droppedSince } from './schema/dropped-columns.ts';
export { nameAfter, type Step } from './schema/migration-steps.ts';
export type { Catalogue, Stage, Work } from './schema/plan-types.ts';
export * from './schema/table-shape.ts';
export { type WantedTable, wantedTables } from './schema/wanted-tables.ts';
export { closedFailure } from './session/failure.ts';
export type { Deliver, Delivery, DeliveryEnd, Sender } from './session/flights/delivery.ts';
export type { Call } from './session/flights/flight.ts';
export { Flights } from './session/flights/flights.ts';
export { statusWith } from './status/status.ts';
export { receiveSmallFrames, smallFrame } from './transport/small-frames.ts';
export { type Driver, failure, type JsonCallReport };

/** A placeholder endpoint for the node that this client runs in. Its host name is never looked up. */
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
 * Creates a client whose every connection is a stream from `openStream` to the enclosing node. Advertised endpoints
 * count as unreachable, so the client asks that node to forward. Calls wait until it has connected. Only with `moved`
 * does it follow a tenant to another cluster.
 */
export function embeddedDriver(token: string | undefined, openStream: () => Duplex, moved?: MovedAccess): Driver {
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
  return new TableDriver(access, [ownEndpoint], {}, () => {});
}

/** Calls a function with an input that was parsed from JSON. */
export function callFunction(
  client: Database,
  { tenantId, name, input }: { readonly tenantId: number; readonly name: string; readonly input: unknown },
  options: FunctionOptions,
): Promise<JsonCallReport> {
  const driver = internals.get(client)?.driver;
  assert(driver !== undefined, 'every client has internals');
  return callWithJson(input, (text, finish) => functionCalls(driver, tenantId).call(name, text, options, finish));
}

export interface EncodedCommand {
  readonly packed: Uint8Array;
  /** The fraction of a request's limit on returned rows to reserve for the command. */
  readonly replyShare: number;
  readonly isQuery: boolean;
  readonly hasId: boolean;
  readonly isRevocation?: boolean;
  /** The tenant by which the command is routed if that tenant has moved to another cluster, or 0 for none. */
  readonly tenantId: number;
}

export type CommandResult = Result<Extract<Outcome, { readonly ok: true }>, CallFailure>;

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

const shapesVersion = (version: number): number => Math.min(version, features['all-shapes']);

/** Validates a command that was parsed from JSON, for a cluster in which this protocol version is in force. */
export function encodeJsonCommand(command: unknown, version: number): Result<EncodedCommand, CallFailure> {
  const mistake = checkCommand(command);
  if (mistake !== null) return err(mistake);
  const given = command as CommandInput;
  const shaped =
    isInForce('shaped-calls', version) && encodeShapedCommand(given, undefined, true, shapesVersion(version));
  if (shaped) return encoded(shaped, given);
  const valid = validate(command);
  return valid.ok ? encoded(encodeCommand(valid.value), given) : encodeConverted(given, rejection(valid.error));
}

/**
 * Tries a refused JSON command again after the SDK's conversion. Only a `timeZone` needs that conversion, so commands
 * that are valid as they are skip it.
 */
function encodeConverted(given: CommandInput, refusal: CallFailure): Result<EncodedCommand, CallFailure> {
  try {
    const converted = convertInput(given, untyped);
    if (converted === given) return err(refusal);
    const valid = validate(converted);
    return valid.ok ? encoded(encodeCommand(valid.value), given) : err(rejection(valid.error));
  } catch (error) {
    if (!(error instanceof KimberliteError)) throw error;
    return err({ ...refusal, message: error.message });
  }
}

/** Encodes a query that was given as JSON. Throws a `KimberliteError` if it is invalid. */
export function encodeJsonQuery(
  given: object,
  version: number,
): { readonly packed: Uint8Array; readonly at: Query['at'] } {
  const query = convertInput(given, untyped);
  const shaped = isInForce('shaped-calls', version) && encodeShapedQuery(query, shapesVersion(version));
  if (shaped) return { packed: shaped, at: (query as Query).at };
  const valid = validateQuery(query);
  if (!valid.ok) throw new KimberliteError(rejection(valid.error));
  return { packed: encodeQuery(valid.value), at: valid.value.at };
}
