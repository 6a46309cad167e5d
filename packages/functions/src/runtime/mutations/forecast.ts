import { isHalting, type KernelStateMachine } from '@kimberlite/adapter';
import { bytesEqual } from '@kimberlite/base';
import { Fork, type KeptFork, type KernelState, type Parsed } from '@kimberlite/kernel';
import type { OpInFlight, ProposedOp, ProposedRequest } from '@kimberlite/vsr';

/** Whether the log will apply the request's commands. */
export const willApply = ({ isSkipped, isHalted }: ProposedRequest): boolean => isSkipped !== true && isHalted !== true;

/**
 * Whether the uncommitted op holds exactly the request bodies that `fork` has already executed, so that the fork can be
 * reused. The replica may have prepared only some of them, or none.
 */
const isPreparedAs = ({ fork, bodies }: KeptFork, { op, requests }: OpInFlight): boolean =>
  fork.op === op &&
  bodies.length === requests.length &&
  requests.every((request, i) => willApply(request) && bytesEqual(request.body, bodies[i] as Uint8Array));

/**
 * Predicts the state on which a new op will be applied, by applying the uncommitted ops to a fork (a speculative copy).
 * It tracks positions, and the rows of the tenants whose functions the op calls. Commands of other tenants only advance
 * the position. A wrong prediction is safe: the affected mutation gets a conflict when it is applied.
 */
export class Forecast {
  readonly fork: Fork;
  /**
   * The idempotency keys that an uncommitted op uses. They are tracked here because the reused fork does not store
   * their outcomes.
   */
  readonly keysInFlight: KeptFork['keys'] | undefined;
  private readonly tenants: ReadonlySet<number>;
  private readonly version: number;
  /**
   * For each client, the number of its latest request that will be halted when it is applied, meaning that its
   * remaining commands are skipped.
   */
  private readonly halted = new Map<string, number>();

  /**
   * Applies the uncommitted ops to a new fork, and then begins `op`. If `kept` has already executed the last of them,
   * its result is reused.
   */
  constructor(
    machine: KernelStateMachine,
    state: KernelState,
    op: ProposedOp,
    tenants: ReadonlySet<number>,
    kept: KeptFork | null = null,
  ) {
    const { inFlight = [] } = op;
    this.fork = new Fork(state, inFlight[0] ?? op);
    this.tenants = tenants;
    this.version = op.version;
    for (const earlier of inFlight) {
      this.fork.enter(earlier);
      const isKept = kept !== null && earlier === inFlight.at(-1) && !this.hasHalted && isPreparedAs(kept, earlier);
      if (isKept && this.fork.continueFrom(kept.fork)) this.keysInFlight = kept.keys;
      else for (const request of earlier.requests) this.applyLogged(machine, request);
    }
    this.fork.enter(op);
    for (const tenantId of tenants)
      if (machine.mustCheckReads(tenantId, op.timestamp)) this.fork.checkReadsOf(tenantId);
  }

  get hasHalted(): boolean {
    return this.halted.size > 0;
  }

  /**
   * Calls `step` for each command of a request. `step` must advance the fork by one position, and return false if the
   * request's remaining commands must be skipped.
   */
  request(request: ProposedRequest, commands: number, step: (index: number) => boolean): void {
    if (request.isSkipped === true) return;
    const { client, session = 0, number = 0, floor = 0 } = request;
    let { isHalted = floor <= (this.halted.get(client) ?? -1) } = request;
    let next = 0;
    this.fork.beginRequest(session);
    while (next < commands && !isHalted) isHalted = !step(next++);
    this.fork.skip(commands - next);
    if (isHalted) this.halted.set(client, number);
  }

  /**
   * Applies a command that needs no handler to the fork; `command` is undefined if it is invalid. Returns false if the
   * request's remaining commands must be skipped.
   */
  command(command: Parsed | undefined, isChained: boolean): boolean {
    if (command === undefined || !this.matters(command)) {
      this.fork.skip(1);
      return true;
    }
    const outcome = this.fork.applyParsed(command);
    return !(isChained && isHalting(command, outcome, this.version));
  }

  private matters(command: Parsed): boolean {
    if (command.type === 'TimerFired') return [...this.tenants].some((tenantId) => this.fork.isDue(tenantId));
    // Always apply the creation of an imported tenant. It skips positions, which affects every tenant.
    if (command.type === 'CreateTenant' && command.imported === true) return true;
    // Skip the steps of a move, because they depend on the history, which a fork lacks.
    if (command.type === 'MoveTenant') return false;
    // Always apply a call that was not run. It halts its client's later commands, whichever tenant they are for.
    if (command.type === 'Transaction' && command.failure === 'NotRun') return true;
    return 'tenantId' in command && this.tenants.has(command.tenantId);
  }

  private applyLogged(machine: KernelStateMachine, request: ProposedRequest): void {
    if (request.isSkipped === true) return;
    const logged = machine.loggedOf(request, this.version);
    if (!logged.ok) return this.fork.skip(1);
    const { commands, chained } = logged.value;
    this.request(request, commands.length, (i) => {
      const command = commands[i];
      return this.command(command?.ok ? command.value : undefined, chained?.[i] === true);
    });
  }
}
