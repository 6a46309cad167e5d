import type { ClientRequest } from '../protocol/client-messages.ts';
import type { FullHeap, RequestLoad } from '../protocol/state-machine.ts';

/** A request with the state machine's estimate, if it gives one. The estimate's `group` is the request's tenant. */
export interface WeighedRequest extends ClientRequest {
  readonly load?: RequestLoad;
}

/** The estimated work of an op that this primary has prepared. */
export interface PreparedLoad {
  readonly op: number;
  /**
   * How this op affects later large (bulk) requests. Unless it is `none`, they wait until this op is applied. A `full`
   * op must also be followed by a `gap`, an op without bulk requests.
   */
  readonly bulk: 'none' | 'some' | 'full' | 'gap';
  /** The work of the op's requests that are not bulk, by tenant. */
  readonly ordinary: ReadonlyMap<number, number>;
  /** The tenants of its bulk requests. */
  readonly bulkGroups?: readonly number[];
  /** Whether it has expanded requests. */
  readonly isExpanded?: true;
}

export interface Due {
  /** The result of `StateMachine.due` may have changed since the last call. */
  changed: boolean;
  /**
   * A scheduled command is proposed but not applied. Only one is allowed at a time, which leaves the other ops to
   * clients.
   */
  proposed: boolean;
  /** The command that last fell due, and what to propose if the disks cannot store it. */
  latest?: { readonly body: Uint8Array; readonly postponement: Uint8Array | undefined };
}

/** The number and size of requests that wait to be prepared. */
export interface Queued {
  queuedCount: number;
  queuedBytes: number;
}

/** The requests of one session that the primary has taken but not applied. */
export interface Admission extends Queued {
  /** The next number to be prepared; later ones wait for it. */
  next: number;
  /** Request numbers that are queued or in the log above the applied op. */
  readonly inFlight: Set<number>;
  /** Requests that arrived before their predecessors. */
  readonly waiting: Map<number, WeighedRequest>;
}

/** A limit on the rate at which client requests enter the log. */
export interface Pace {
  readonly bytesPerSecond: number;
  /** The limit yields as far as necessary for the pauses to delay no queued request by more than this. */
  readonly waitUsMax?: number;
  /** The end of the pause that the ops so far have caused. */
  readonly untilUs: number;
  /** From this time, sessions with little in the queue may pass during the pause. */
  readonly lightUntilUs: number;
}

/** Requests that the primary has admitted but not applied. Cleared when it leaves its view. */
export interface IntakeState {
  /** The in-flight index is built, so requests may be admitted. */
  serving: boolean;
  queue: WeighedRequest[];
  /** Requests in the queue and waiting for predecessors, and their bytes. */
  queuedCount: number;
  queuedBytes: number;
  /** What is queued for each tenant that has requests in the queue. */
  queuedByGroup: Map<number, Readonly<Queued>>;
  /** The tenant of the latest request. A change of tenant extends `sharedUntilUs`, until which bulk ops stay small. */
  lastGroup: number;
  sharedUntilUs: number;
  /**
   * The estimated work of the ops that this primary has recently prepared. Applied ops are dropped with the next batch.
   */
  prepared: readonly PreparedLoad[];
  /** Each session's unapplied requests, keyed by `client/session`. A registration has session 0. */
  admissions: Map<string, Admission>;
  due: Due;
  /**
   * The host sets this while the disks are nearly full. It keeps mutations and scheduled commands from adding data,
   * because their writes are not known when requests are admitted.
   */
  isGrowthStopped: boolean;
  /**
   * The usage and limit of a full heap. The host sets this while it still admits mutation calls, which then must not
   * add data.
   */
  fullHeap: FullHeap | undefined;
  /** The limit on the rate of writes. The host sets it while it slows writes so that a lagging voter can catch up. */
  pace?: Pace | undefined;
}

/** The state when a primary starts serving, and after each scheduled command. */
export const createDue = (): Due => ({ changed: true, proposed: false });

export const createIntakeState = (): IntakeState => ({
  serving: false,
  queue: [],
  queuedCount: 0,
  queuedBytes: 0,
  queuedByGroup: new Map(),
  lastGroup: 0,
  sharedUntilUs: 0,
  prepared: [],
  admissions: new Map(),
  due: createDue(),
  isGrowthStopped: false,
  fullHeap: undefined,
  pace: undefined,
});

export const cloneIntakeState = (intake: IntakeState): IntakeState => ({
  ...intake,
  queue: [...intake.queue],
  queuedByGroup: new Map(intake.queuedByGroup),
  admissions: new Map(
    [...intake.admissions].map(([key, a]) => [
      key,
      { ...a, inFlight: new Set(a.inFlight), waiting: new Map(a.waiting) },
    ]),
  ),
  due: { ...intake.due },
});

export function admissionKey({ client, session }: Pick<ClientRequest, 'client' | 'session'>): string {
  const known = latestKeys.get(client);
  if (known?.session === session) return known.key;
  if (latestKeys.size === latestKeysMax) latestKeys.clear();
  const key = `${client}/${session}`;
  latestKeys.set(client, { session, key });
  return key;
}

/**
 * Caches each client's latest admission key. A request needs its key several times, and a new string must be flattened
 * and hashed for each lookup.
 */
const latestKeys = new Map<string, { readonly session: number; readonly key: string }>();
/** The most cached keys, which take about 2 MiB. */
const latestKeysMax = 8192;
