import type { Checksum, ClientId, SessionNumber } from '@kimberlite/base';
import type { SessionLimits } from './eviction.ts';

export interface Outcome {
  readonly checksum: Checksum;
  readonly op: number;
  readonly timestamp: number;
  readonly body: Uint8Array;
  /** A checksum that detects memory corruption. It is in no checkpoint or message. */
  readonly seal: number;
}

export interface SessionEntry {
  /** The op that registered it. */
  readonly session: SessionNumber;
  /** The lowest request number whose outcome the client may still ask for. Never goes back. */
  floor: number;
  /** Outcomes by request number, all at or above `floor`. At most `sessionWindowMax`. */
  readonly outcomes: Map<number, Outcome>;
  /** The op that last changed this entry. It determines the eviction order. */
  lastOp: number;
  /** The highest request number that was executed. */
  executed: number;
  /** Bytes of `outcomes`. */
  outcomeBytes: number;
  /** A checksum of the numbers above, which detects memory corruption. */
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

/** Returns a copy that later ops do not affect. Entries are mutable and copied; outcomes are immutable and shared. */
export const copySessions = (sessions: ReadonlyMap<ClientId, SessionEntry>): Map<ClientId, SessionEntry> =>
  new Map([...sessions].map(([client, entry]) => [client, { ...entry, outcomes: new Map(entry.outcomes) }]));
