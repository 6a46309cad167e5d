import { randomBytes } from 'node:crypto';
import { type Caller, withoutToken } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { embeddedClient } from '@kimberlite/client/embedded';
import type { CallerOrVisitor } from '@kimberlite/functions';
import type { OpenLocal } from '../network/client/local-socket.ts';

// A relay is a client inside a node that calls functions for many callers. In place of a token, its calls may carry the caller
// itself as JSON. Only a local socket can be a relay's, and a node that forwards one proves that to its peer.

/** Starts each such token, so that text from a user that a relay passes on can never name a caller. */
export const ownRelayKey = randomBytes(16).toString('hex');

/** By itself, a relay can only ask for the kinds of the functions. */
export const relayCaller: Caller = {
  role: 'call',
  tenantId: 'all',
  tables: [],
  issuer: '(relay)',
  subject: null,
  internalRole: 'call',
  ...withoutToken,
};

export const relayClient = (openLocal: OpenLocal, isEncrypted = false): Database =>
  embeddedClient(undefined, () => openLocal(isEncrypted, true));

/** The `token` of a relay's call for this caller. */
export const vouchFor = (caller: Caller): string => ownRelayKey + JSON.stringify(caller);

/** The `token` for the calls of an action or a route. */
export const internalToken = (tenantId: number, { id, role, issuer }: CallerOrVisitor): string =>
  vouchFor({ role: 'admin', tenantId, tables: null, issuer, subject: id, internalRole: role, ...withoutToken });

/** Null for any other token. */
export const vouchedCaller = (token: string, relayKey: string | undefined): Caller | null =>
  relayKey !== undefined && token.startsWith(relayKey) ? (JSON.parse(token.slice(relayKey.length)) as Caller) : null;
