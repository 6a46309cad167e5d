import type { Caller } from '@kimberlite/base';
import type { Account } from '@kimberlite/base/internal';
import type { Action, Route } from '@kimberlite/functions';
import type { Answer } from '@kimberlite/node-base/answers';
import type { ActionProcess } from './action-process.ts';
import type { Job, Reply, ResponsePart, RunEnd } from './protocol/messages.ts';

/** The HTTP side of a route's run. */
export interface RouteCaller {
  /** The request's body, unless it is empty or streams. */
  readonly body: Uint8Array | undefined;
  /** Resolves with the next chunk of a body that streams, or with none at its end. */
  pull(): Promise<Uint8Array | undefined>;
  respond(part: ResponsePart): void;
  /** Aborts the run, and answers in the handler's place. */
  refuse(answer: Answer): void;
}

/** Consecutive calls of a run that can be sent together: queries, or mutations with one token. */
export interface Stage {
  readonly isMutation: boolean;
  readonly token: string | undefined;
  readonly results: Promise<Reply>[];
  /** Resolves when the stage before has ended. Null from then on, and for a run's first stage. */
  begins: Promise<unknown> | null;
}

export interface RunRequest {
  readonly job: Job;
  readonly definition: Action | Route;
  readonly account: Account;
  /**
   * The run's caller, with `isPerCall` if its token was verified. Absent for a started action, and for an unrestricted
   * caller.
   */
  readonly holder?: Caller | undefined;
  /** Returns why the caller has lost its access, or null. The run then ends. */
  readonly lapsed?: ((ignoresSignOut?: boolean) => string | null) | undefined;
  /** When the caller's token expires. The run goes on, because ending it could leave its work half done. */
  readonly expiresAtMs?: number | undefined;
  readonly route?: RouteCaller | undefined;
  /**
   * The run's latest group of calls. `RunCalls` stores it here and not in a `WeakMap`, which would make each result
   * survive a garbage collection.
   */
  lastStage?: Stage | undefined;
  /** Set while the run's calls are exempt from a sign-out of its token. An operator's revocation still ends them. */
  readonly finishesSignOut?: boolean;
}

/**
 * The node's record of one run. It is a class because V8 may start allocating a long-lived object literal directly in
 * the old generation. There, a finished run would keep its whole request in memory until a full collection.
 */
export class Run implements RunRequest {
  readonly id: number;
  readonly resolve: (end: RunEnd) => void;
  readonly job: RunRequest['job'];
  readonly definition: RunRequest['definition'];
  readonly account: RunRequest['account'];
  readonly holder: RunRequest['holder'];
  readonly lapsed: RunRequest['lapsed'];
  readonly expiresAtMs: RunRequest['expiresAtMs'];
  readonly route: RunRequest['route'];
  lastStage: Stage | undefined;
  /** The run's timeout: first for its wait in the queue, and then for its execution. */
  timer: NodeJS.Timeout | undefined;
  /** Whether the handler waits for its request's body, which has a timeout of its own. */
  isPulling = false;
  /** Whether its response has begun. */
  hasHead = false;
  /** Whether its response's body has begun. A head alone does not show the size. */
  hasBody = false;
  /** How many of the run's calls with its caller's token are waiting for a reply. */
  asking = 0;
  /** When its last mutation ended. */
  mutatedMs: number = -Infinity;
  finishesSignOut = false;
  begun: { readonly process: ActionProcess; readonly atMs: number } | null = null;

  constructor(id: number, request: RunRequest, resolve: Run['resolve']) {
    this.id = id;
    this.resolve = resolve;
    this.job = request.job;
    this.definition = request.definition;
    this.account = request.account;
    this.holder = request.holder;
    this.lapsed = request.lapsed;
    this.expiresAtMs = request.expiresAtMs;
    this.route = request.route;
  }
}
