import type { LateFault, Reloaded } from '@kimberlite/app-runtime';
import type { Caller } from '@kimberlite/base';
import type { Functions } from '@kimberlite/functions/runtime';
import type { Clock, Logger } from '@kimberlite/host';
import type { Pages } from '../admin/admin-http.ts';
import type { NodeConfig } from '../config/config.ts';
import type { RereadConfig } from '../config/live-settings.ts';
import type { LoadedMachine } from '../machine/load-machine.ts';
import type { Address } from '../config/address.ts';

// What `startNode` takes and returns.

/** Options for `startNode`. */
export interface StartOptions {
  readonly config: NodeConfig;
  /** Lets `reload` apply changed settings. */
  readonly rereadConfig?: RereadConfig | undefined;
  /** The application's functions, from `defineFunctions`, in place of the module that `config.functions` names. */
  readonly functions?: Functions | undefined;
  /**
   * HTML pages that the admin port serves, by path. The dashboard is at `/`.
   * @default a placeholder page
   */
  readonly pages?: Pages;
  /**
   * The logger.
   * @default JSON lines on stderr
   */
  readonly journal?: Logger;
  /**
   * Starts a new, empty single node whose data stays in memory and ends with it. `dataDir` is not used.
   * @default false
   */
  readonly inMemory?: boolean;
  /**
   * Whether `/metrics` describes the process too. Those collectors cannot be stopped, so they outlive the node.
   * @default true
   */
  readonly processMetrics?: boolean;
  /** The application's machine, in place of the module that `config.machine` names. */
  readonly machine?: LoadedMachine | undefined;
  /**
   * The replica's clock.
   * @default the system's
   */
  readonly clock?: Clock;
  /**
   * Tokens that the calling process has issued, and their holders. A node without authentication enforces their grants,
   * and adds those that actions sign.
   */
  readonly issuedTokens?: Map<string, Caller>;
}

/** A node whose ports are open. Await `opened` for its replica to start. */
export interface RunningNode {
  /** The bound client address. As in `peer` and `admin`, port 0 is replaced by the actual port. */
  readonly client: Address;
  readonly peer: Address;
  readonly admin: Address;
  /** The advertised client URL. */
  readonly endpoint: string;
  /** The advertised admin URL. */
  readonly adminUrl: string;
  /** The node's logger. */
  readonly journal: Logger;
  /** Resolves when the log is open and the replica is running. Never rejects; see `failed`. */
  readonly opened: Promise<void>;
  /**
   * Starts the timers and expiries that are due by the clock. Returns the log time and the earliest deadline that is
   * not yet applied, in microseconds since 1970. While a backlog rests between two turns, that is the end of the rest,
   * and `backlogUs` is its oldest deadline. Call it only after `opened`.
   */
  readonly checkDue: () => { readonly nowUs: number; readonly dueUs: number | null; readonly backlogUs?: number };
  /** Whether attempts of started actions are running, or about to. */
  readonly hasDueActions: () => boolean;
  /** Resolves when the replica has been removed from the cluster. The process should then exit. */
  readonly left: Promise<void>;
  /** Resolves with the error if the replica cannot continue. The process should then exit. */
  readonly failed: Promise<Error>;
  /**
   * Rereads the settings, certificates, token keys and functions, and fetches the identity provider's keys. It logs the
   * result and never rejects.
   */
  readonly reload: () => Promise<void>;
  /** Reloads only the module that the `functions` key names. Resolves with null if there is none, and never rejects. */
  readonly reloadFunctions: () => Promise<Reloaded | null>;
  /**
   * Logs an error from a callback, such as a timer, that a function or the state machine scheduled and that ran after
   * it had returned.
   */
  readonly reportLate: (fault: LateFault) => void;
  /** Like `reportLate`, for an error whose owner is unknown. */
  readonly reportUncaught: (error: unknown) => void;
  /**
   * Finishes started actions, hands over the primary role and finishes other actions (up to `stopGraceMs` each, and
   * twice that in all), finishes HTTP requests (up to 1 s), closes the ports (up to 2 s) and releases the data
   * directory. With `domains`, the first fifth of the handover's time goes to the browsers that are connected.
   */
  readonly stop: () => Promise<void>;
}
