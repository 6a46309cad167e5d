import type { ClientId, ClusterId, ReplicaId, View } from '@kimberlite/base';
import type { ClientQuery, ClientReply, ClientRequest, DivergenceStatus } from '@kimberlite/vsr';

// What travels on a client connection. One frame carries a list of messages, so that whatever one turn of
// either side produced is one write. A connection belongs to one client id, named in its hello.

/** First message of a connection. */
export interface Hello {
  readonly type: 'hello';
  /** The newest version that the client speaks. */
  readonly protocolVersion: number;
  /** The oldest; left out: that one alone. */
  readonly protocolVersionOldest?: number;
  readonly client: ClientId;
  /** Null: any cluster; the SDK remembers the one it met first and insists on it afterwards. */
  readonly cluster: ClusterId | null;
}

export type ClientMessage =
  | Hello
  | { readonly type: 'request'; readonly request: Omit<ClientRequest, 'client'> }
  | { readonly type: 'query'; readonly query: Omit<ClientQuery, 'client'> }
  | WatchRequest
  /** So many more messages of a watch may come. */
  | { readonly type: 'watch-more'; readonly watch: number; readonly credit: number }
  | { readonly type: 'unwatch'; readonly watch: number }
  /** Asks for the row that `kimberlite status` prints. */
  | { readonly type: 'status' };

/** Asks to be sent changes as they commit. Any replica does that. */
export interface WatchRequest {
  readonly type: 'watch';
  /** Of the client's choosing; says which watch a message is about. */
  readonly watch: number;
  /** Changes of later positions are sent. */
  readonly after: number;
  /** Messages that may come until the client asks for more: what a slow reader does not take is not kept for it. */
  readonly credit: number;
  /** What to see, packed by `encodeChangeFilter`. */
  readonly body: Uint8Array;
}

/** Where a replica of the cluster can be reached, as far as the answering node knows. */
export interface MemberAddress {
  readonly replica: ReplicaId;
  /** `ws://host:port`, or null while that peer was never met. */
  readonly endpoint: string | null;
  readonly adminUrl: string | null;
}

/** A condition that an operator should act on. `code` is stable; `message` states the problem and the fix. */
export interface StatusWarning {
  readonly code: string;
  readonly message: string;
}

/** A replica's contact with its group and its lag, over the last few seconds. */
export interface ReplicaHealth {
  /** The other members with which it completed a round trip. */
  readonly contacts: readonly number[];
  /** Whether it is in contact with a replication quorum that includes the primary. */
  readonly hasQuorum: boolean;
  /** Ops that it knows to be committed and has not applied. */
  readonly lag: number;
  /** Whether it has applied what the primary had committed a moment ago. */
  readonly isCaughtUp: boolean;
  /** The primary's verdict on the cluster; null on other replicas. `problem` is null while writes can commit. */
  readonly writes: { readonly problem: string | null; readonly canLose: number } | null;
}

/** The row of `status --json` for one replica; hashes are hex. */
export interface StatusRow {
  readonly cluster: ClusterId;
  readonly replica: ReplicaId;
  readonly endpoint: string | null;
  readonly adminUrl: string | null;
  readonly dataDir: string;
  readonly pid: number;
  readonly reachable: boolean;
  readonly role: 'primary' | 'backup' | 'standby' | null;
  readonly status: 'normal' | 'view-change' | 'recovering' | 'recovering-head' | 'quarantined';
  readonly view: number;
  readonly primary: ReplicaId;
  /** The group, as this replica knows it. */
  readonly epoch: number;
  readonly voters: readonly number[];
  readonly standbys: readonly number[];
  readonly op: number;
  readonly commit: number;
  readonly checkpoint: number;
  readonly position: number;
  readonly stateHash: string;
  readonly stateHashOp: number;
  readonly version: string;
  /** The protocol version in force, as this replica's log says, and the newest that its release speaks. */
  readonly versionInForce: number;
  readonly versionNewest: number;
  /** Microseconds this replica's wall clock is away from what a majority agrees on; null without agreement. */
  readonly clockOffsetUs: number | null;
  readonly diskUsedBytes: number;
  /** Why it is quarantined, and how far it has come. Null while its state is believed. */
  readonly divergence: DivergenceStatus | null;
  /** Whether the log's next file can be made; `none`: writes wait for it. */
  readonly diskRoom: 'enough' | 'little' | 'none';
  /** Damaged pieces of the data directory found since the node started, and how many of them were written again. */
  readonly damageFound: number;
  readonly damageRepaired: number;
  readonly members: readonly MemberAddress[];
  /** Absent in protocol version 1, and until the replica has opened its log. */
  readonly health?: ReplicaHealth;
  /** Absent in protocol version 1. */
  readonly warnings?: readonly StatusWarning[];
}

export type ConnectionErrorCode =
  | 'wrong-version'
  | 'wrong-cluster'
  | 'bad-frame'
  | 'too-large'
  | 'not-greeted'
  | 'slow-reader'
  | 'stopping';

export interface WatchEnded {
  readonly type: 'watch-ended';
  readonly watch: number;
  /**
   * gone: changes after the place asked for are not kept any more, or cannot be picked any more because the table has other
   * columns. elsewhere: this replica cannot tell just now, others may. invalid: nobody can watch that.
   */
  readonly reason: 'gone' | 'elsewhere' | 'invalid';
  /** Of `gone`: where a watch can begin. Null: the tenant, or a column that it names, is not there. */
  readonly oldest: number | null;
  readonly message: string;
}

export type ServerMessage =
  | {
      readonly type: 'welcome';
      /** What this connection speaks from now on. */
      readonly protocolVersion: number;
      readonly cluster: ClusterId;
      readonly replica: ReplicaId;
      readonly view: View;
      readonly primary: ReplicaId;
      readonly members: readonly MemberAddress[];
    }
  /** The view changed: requests belong to another primary now. Only ever a durable log view. */
  | { readonly type: 'view'; readonly view: View; readonly primary: ReplicaId }
  | { readonly type: 'reply'; readonly reply: ClientReply }
  /** `through`: with this, all changes up to that position have been sent. Null: those of a position go on. */
  | { readonly type: 'changes'; readonly watch: number; readonly through: number | null; readonly body: Uint8Array }
  | WatchEnded
  | { readonly type: 'status'; readonly row: StatusRow }
  /** Something that the client did not ask for and should know. Told once; one that is lost on the way is not told again. */
  | { readonly type: 'notice'; readonly position: number; readonly notice: string; readonly message: string }
  /** The last message before the node closes the connection. */
  | { readonly type: 'error'; readonly code: ConnectionErrorCode; readonly message: string };
