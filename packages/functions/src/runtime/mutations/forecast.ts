import { bytesEqual } from '@kimberlite/base';
import { Fork, type KeptFork, type KernelState, type Parsed } from '@kimberlite/kernel';
import type { OpInFlight, ProposedOp, ProposedRequest } from '@kimberlite/vsr';
import { isHalting, type KernelStateMachine } from '@kimberlite/wire';

/** Whether the log will apply the request's commands. */
export const willApply = ({ isSkipped, isHalted }: ProposedRequest): boolean => isSkipped !== true && isHalted !== true;

/**
 * Whether the op in flight holds exactly the bodies that a kept fork has run. The replica may have prepared only some
 * of them, or none.
 */
const isPreparedAs = ({ fork, bodies }: KeptFork, { op, requests }: OpInFlight): boolean =>
  fork.op === op &&
  bodies.length === requests.length &&
  requests.every((request, i) => willApply(request) && bytesEqual(request.body, bodies[i] as Uint8Array));

/**
 * Keeps a fork where the log will be: with the same positions, and the same rows for the tenants that an op calls
 * functions of. The commands of other tenants are only counted. A mistake costs a conflict.
 */
export class Forecast {
  readonly fork: Fork;
  /** The idempotency keys that an op in flight takes although the fork lacks their outcomes. */
  readonly keysInFlight: KeptFork['keys'] | undefined;
  private readonly tenants: ReadonlySet<number>;
  private readonly version: number;
  /** Each client's latest request that the log will halt. */
  private readonly halted = new Map<string, number>();

  /** Applies the ops in flight, or continues from the fork that has run one, and enters `op`. */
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
   * Goes through a request. `step` must take the position of one command, and returns false if that halts the request.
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

  /** The step for a command that needs no handler. It is undefined if it is invalid. */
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
