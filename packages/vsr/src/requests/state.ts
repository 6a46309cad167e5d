import type { ClientRequest } from '../protocol/client-messages.ts';

export interface Due {
  /** What `due` says of the applied state may have changed since it was asked. */
  changed: boolean;
  /** One of its commands is proposed and not yet applied: one at a time, so that clients have all the other ops. */
  proposed: boolean;
}

/** Requests that wait for a place in a prepare: how many, and their bytes. */
export interface Queued {
  queuedCount: number;
  queuedBytes: number;
}

/** The requests of one session that the primary has taken but not applied. */
export interface Admission extends Queued {
  /** The next number to be prepared; later ones wait for it. */
  next: number;
  /** Queued or in the log above the applied op (pitfall 56). */
  readonly inFlight: Set<number>;
  /** Arrived before their predecessors. */
  readonly waiting: Map<number, ClientRequest>;
}

export interface IntakeState {
  /** The in-flight index is built: requests may be admitted (pitfall 56). */
  serving: boolean;
  queue: ClientRequest[];
  /** Requests in the queue and waiting for predecessors, and their bytes. */
  queuedCount: number;
  queuedBytes: number;
  /** By `client/session`; session 0 for a registration. */
  admissions: Map<string, Admission>;
  due: Due;
}

/** As a primary begins, and behind each of these commands. */
export const createDue = (): Due => ({ changed: true, proposed: false });

export const createIntakeState = (): IntakeState => ({
  serving: false,
  queue: [],
  queuedCount: 0,
  queuedBytes: 0,
  admissions: new Map(),
  due: createDue(),
});

export const cloneIntakeState = (intake: IntakeState): IntakeState => ({
  ...intake,
  queue: [...intake.queue],
  admissions: new Map(
    [...intake.admissions].map(([key, a]) => [
      key,
      { ...a, inFlight: new Set(a.inFlight), waiting: new Map(a.waiting) },
    ]),
  ),
  due: { ...intake.due },
});

export const admissionKey = (request: Pick<ClientRequest, 'client' | 'session'>): string =>
  `${request.client}/${request.session}`;
