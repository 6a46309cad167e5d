import type { Result } from '@kimberlite/base';
import type { CallFailure } from '@kimberlite/client';
import type { CallResult } from '@kimberlite/client/internal';
import type { CallerOrVisitor, SignTokenOptions } from '@kimberlite/functions';
import type { ModuleTexts } from '../../modules/load-module.ts';

// The messages between a node and the child process that executes its actions and routes. Both run the same version, so
// the messages need no backward compatibility. A new member may also need a place in tuples.ts.

export type HeaderList = [name: string, value: string][];

export interface RouteRequest {
  readonly method: string;
  readonly url: string;
  /** The origin of `url`, if the configuration names that origin. */
  readonly origin?: string | undefined;
  readonly headers: HeaderList;
  /**
   * The maximum size of a request body that the executor fetches in chunks, with `pull` messages. Zero if the `run`
   * message carries the whole body.
   */
  readonly streamedBytes: number;
  /** Whether a stream is sent with the handler's `Content-Length`, which cannot be checked beforehand. */
  readonly trustsLength: boolean;
  readonly params: Readonly<Record<string, string>>;
}

/** One run of an action or a route. */
export interface Job {
  readonly name: string;
  readonly tenantId: number;
  readonly caller: CallerOrVisitor;
  /** `caller.claims` as JSON text. */
  readonly claims?: string | undefined;
  /** Where the call came from. Absent for a started action. */
  readonly address?: string | undefined;
  readonly runId: string;
  /** The log time at which a mutation started the action. Absent for other runs. */
  readonly startedAt?: number;
  readonly attempt: number;
  /** Whether another run may have the same `runId`. Its mutations then get idempotency keys. */
  readonly mayRepeat: boolean;
  /** An action's encoded input, or a route's request. */
  readonly input: string | RouteRequest;
}

export interface Thrown {
  readonly message: string;
  readonly stack?: string | undefined;
}

/** The latest position that a run's calls have seen, and its time. Zero without a call. */
export interface Seen {
  readonly position: number;
  readonly timestamp: number;
}

export type RunEnd =
  | { readonly type: 'ok'; readonly json: string; readonly seen: Seen }
  | { readonly type: 'rejected'; readonly json: string; readonly seen: Seen; readonly mayHaveWritten: boolean }
  /** The input does not match the schema. */
  | { readonly type: 'refused'; readonly message: string; readonly fields: unknown }
  /**
   * The handler threw, or its process ended. `isShared` means that the process ended while it held other runs too, so
   * this run may not be at fault.
   */
  | ({ readonly type: 'failed'; readonly isShared?: boolean } & Thrown)
  /** The node has ended the run, through no fault of the application. */
  | { readonly type: 'interrupted'; readonly message: string }
  /** The handler was never called. */
  | { readonly type: 'notRun'; readonly message: string; readonly code?: 'Unauthenticated' };

/** What a handler asks of the node. */
export type Question =
  | {
      readonly type: 'call';
      readonly name: string;
      readonly input: string;
      readonly idempotencyKey: string | undefined;
      readonly retryRejected?: boolean | undefined;
      /** The token to call with. An empty string calls anonymously, and undefined calls as the run's own caller. */
      readonly token: string | undefined;
    }
  | { readonly type: 'sign'; readonly options: SignTokenOptions; readonly seenUs: number }
  | { readonly type: 'secret' };

export interface CallReply {
  readonly result: CallResult;
  readonly isQuery: boolean;
}

/** The node's answer to a `Question`: a call's result, a signed token or a secret, or else the failure. */
export type Reply = Result<CallReply | string, CallFailure>;

/** The usual reply to a call, in a form that is cheap to send. */
export interface Returned<Text = string> extends Seen {
  readonly type: 'returned';
  readonly question: number;
  readonly isQuery: boolean;
  /** The function's encoded result. */
  readonly payload: Text;
}

export interface ResponseHead {
  readonly status: number;
  /** Without `Content-Length` and `Content-Encoding`, which depend on the body. */
  readonly headers: HeaderList;
  length: number | undefined;
  encoding: string | undefined;
}

/**
 * One chunk of a route's response. The executor waits for the node's `more` message before it sends the next chunk,
 * unless that chunk is the last.
 */
export interface ResponsePart<Body = Uint8Array> {
  readonly type: 'part';
  readonly run: number;
  readonly head: ResponseHead | undefined;
  readonly payload: Body;
  /** The memory that the rest of the body takes in the executor. */
  readonly heldBytes: number;
  /** The disk space that the rest of the body takes. */
  readonly spooledBytes: number;
  readonly isLast: boolean;
  /** Set if the run ends with this part. */
  end?: RunEnd;
}

export type ToExecutor = { readonly run: number } & (
  | {
      readonly type: 'run';
      readonly job: Job;
      readonly origin?: string | undefined;
      readonly payload?: Uint8Array | undefined;
    }
  /** Answers `pull` with a chunk of the request's body, or without one at its end. */
  | { readonly type: 'body'; readonly payload: Uint8Array | undefined }
  | Returned
  | { readonly type: 'reply'; readonly question: number; readonly reply: Reply }
  | { readonly type: 'abort'; readonly message: string }
  | { readonly type: 'more' }
  /** The caller of a route has closed its connection. */
  | { readonly type: 'left' }
);

/** The node may give a result as UTF-8. The executor gets it as text. */
export type SentToExecutor = ToExecutor | ({ readonly run: number } & Returned<string | Buffer>);

export type FromExecutor = { readonly run: number } & (
  | { readonly type: 'ask'; readonly question: number; readonly asked: Question }
  | { readonly type: 'ended'; readonly end: RunEnd }
  | { readonly type: 'pull' }
  /** A route's handler has been waiting for an event, as a long poll does. */
  | { readonly type: 'idle' }
  /** The rest of a response has moved from memory to disk. */
  | { readonly type: 'spooled' }
  /** A response fits neither in memory nor on disk, and has been discarded. */
  | { readonly type: 'dropped' }
  | ResponsePart
);

/** The executor may give a whole body as text. The node gets it as UTF-8. */
export type SentFromExecutor = FromExecutor | ResponsePart<Uint8Array | string>;

/** The first message to a child. It has the texts that the node loaded, because the files may have changed since. */
export interface Load {
  readonly type: 'load';
  readonly path: string;
  /** The module's source texts. If they are absent, the child reads the files. */
  readonly texts?: ModuleTexts;
  /** The directory for responses that their clients have not read yet. Absent if the node has no disk. */
  readonly spoolDirectory: string | undefined;
}

export type FromChild =
  | FromExecutor
  /** Shows that the child is responsive. The first heartbeat also reports that the module has loaded. */
  | { readonly type: 'heartbeat' }
  | { readonly type: 'unloadable'; readonly message: string }
  | { readonly type: 'uncaught'; readonly error: Thrown };
