import type { Checksum, ClientId, SessionNumber } from '@kimberlite/base';
import type { SessionLimits } from './eviction.ts';

export interface Outcome {
  readonly checksum: Checksum;
  readonly op: number;
  readonly timestamp: number;
  readonly body: Uint8Array;
  /** Of the rest, when it was made: damage to memory shows. Not part of any checkpoint or message. */
  readonly seal: number;
}

export interface SessionEntry {
  /** The op that registered it. */
  readonly session: SessionNumber;
  /** The lowest request number whose outcome the client may still ask for. Never goes back. */
  floor: number;
  /** Outcomes by request number, all of them `>= floor`. At most W. */
  readonly outcomes: Map<number, Outcome>;
  /** The op that changed this entry last: what eviction goes by. */
  lastOp: number;
  /** The highest request number that was executed. */
  executed: number;
  /** Bytes of `outcomes`. */
  outcomeBytes: number;
  /** Of the numbers above, when they changed last. */
  seal: number;
}

export interface ClientTable {
  sessions: Map<ClientId, SessionEntry>;
  /** The limits of `sessions` from protocol version 2. */
  readonly limits: SessionLimits;
  /** Bytes of the outcomes in `sessions`. At most `sessionTableBytesMax` between two requests. */
  outcomeBytes: number;
}

export const createClientTable = (limits: SessionLimits): ClientTable => ({
  sessions: new Map(),
  limits,
  outcomeBytes: 0,
});

export const cloneClientTable = (clientTable: ClientTable): ClientTable => ({
  ...clientTable,
  sessions: copySessions(clientTable.sessions),
});

/** A copy that later ops do not touch: entries change in place, outcomes never do. */
export const copySessions = (sessions: ReadonlyMap<ClientId, SessionEntry>): Map<ClientId, SessionEntry> =>
  new Map([...sessions].map(([client, entry]) => [client, { ...entry, outcomes: new Map(entry.outcomes) }]));
