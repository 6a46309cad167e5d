import { type ClientId, isInForce, ok, type RandomState, randomChance, randomInt, replicaId } from '@kimberlite/base';
import { type Deliver, type DeliveryEnd, Flights } from '@kimberlite/client/embedded';
import type { Host } from '@kimberlite/host';
import type { KernelState } from '@kimberlite/kernel';
import { membersOf, trustedState } from '@kimberlite/vsr';
import type { ServerMessage } from '@kimberlite/wire';
import type { Observer } from '../checkers/observer.ts';
import { randomHex128 } from '../random.ts';
import type { Cluster } from './cluster.ts';
import type { Machine } from './machine.ts';
import { randomLatencyUs } from './network.ts';

/** A link that is cut or clogged retransmits every `retransmitUs`, and closes after `silenceUs`. */
const retransmitUs = 50_000;
const silenceUs = 5_000_000;
/**
 * How often a forwarded call is delayed in the serving node's queue, or has its link closed, while faults are active.
 * The call can still arrive after its link has closed.
 */
const mishaps = { lateRate: 0.1, closeRate: 0.05, usMax: 100_000 } as const;

/** One boot of a machine. */
interface Process {
  readonly machine: Machine;
  readonly host: Host<KernelState>;
}

const isUp = ({ machine, host }: Process): boolean => machine.host === host;

/**
 * Simulates the forwarding of calls between nodes. Each boot gets the production `Flights` class, which tracks and
 * retries forwarded calls; this class replaces the links and the server that carry them.
 */
export class Gateways {
  /** Set once the faults have stopped. */
  isCalm = false;
  private readonly cluster: Cluster;
  private readonly observer: Observer;
  private readonly random: RandomState;
  private readonly flights = new WeakMap<Host<KernelState>, Flights>();
  /** The forwarded calls that a node has yet to answer, by connection. `lose` fails the call if that node goes down. */
  private readonly served = new Map<number, { readonly node: number; readonly lose: () => void }>();
  private readonly closed = new Set<number>();
  private lastConnection = 0;

  constructor(cluster: Cluster, observer: Observer) {
    this.cluster = cluster;
    this.observer = observer;
    this.random = cluster.scheduler.random('gateways');
  }

  /**
   * Returns the machine's tracker of forwarded calls. Undefined if the machine is down or its gateway is closed. Also
   * undefined while the protocol version in force cannot forward calls, when a real node uses SDK clients instead.
   */
  flightsOf(machine: Machine): Flights | undefined {
    const { host } = machine;
    if (host === null || this.closed.has(machine.replica)) return undefined;
    if (!isInForce('forwarded-calls', host.inspect()?.versions.inForce ?? 0)) return undefined;
    const flights = this.flights.get(host) ?? this.create({ machine, host });
    this.flights.set(host, flights);
    return flights;
  }

  /** Ends a node's calls for good, so that none commits when the node is restored. */
  close(machine: Machine): void {
    this.flightsOf(machine)?.close();
    this.closed.add(machine.replica);
  }

  nodeDown(index: number): void {
    for (const [connection, { node, lose }] of this.served)
      if (node === index && this.served.delete(connection)) lose();
  }

  private create(own: Process): Flights {
    const { machine, host } = own;
    return new Flights({
      self: machine.replica,
      members: () => membersOf(host.group()).map(replicaId),
      view: () => host.currentView(),
      isServing: () => host.inspect()?.intake.serving === true,
      hasApplied: (op, position) => {
        const replica = host.inspect();
        if (replica === undefined || trustedState(replica) === null) return false;
        return replica.applied >= op && replica.state.position >= position;
      },
      deliverTo: (to) => this.deliver(own, to),
      newClient: () => randomHex128(this.random) as ClientId,
      hasher: this.cluster.hasher,
      nowMs: () => machine.clock.read().monotonicUs / 1000,
      after: (delayMs, work) => this.after(own, machine.clock.trueDelayUs(delayMs * 1000), work),
    });
  }

  private after(process: Process, delayUs: number, work: () => void): void {
    this.cluster.scheduler.after(delayUs, () => isUp(process) && process.machine.input(work));
  }

  private delayUs(rate: number): number | null {
    return !this.isCalm && randomChance(this.random, rate) ? randomInt(this.random, 0, mishaps.usMax) : null;
  }

  /** Calls `arrived` at the other end, or `lost` if the link stays blocked. */
  private carry(from: number, to: number, arrived: () => void, lost: () => void, waitedUs = 0): void {
    const { network, scheduler } = this.cluster;
    scheduler.after(from === to ? 0 : randomLatencyUs(this.random, network.linkFaults), () => {
      if (from === to || !network.isBlocked(from, to)) arrived();
      else if (waitedUs >= silenceUs) lost();
      else scheduler.after(retransmitUs, () => this.carry(from, to, arrived, lost, waitedUs + retransmitUs));
    });
  }

  private deliver(sender: Process, to: number): Deliver {
    const from = sender.machine.replica;
    return (delivery, ended) => {
      const connection = --this.lastConnection;
      let [isWanted, isCancelled] = [true, false];
      const end = (how: DeliveryEnd, delayUs = 0): void =>
        this.after(sender, delayUs, () => {
          if (!isWanted) return;
          isWanted = false;
          ended(how);
        });
      const cancel = (): void => {
        isCancelled = true;
        const machine = this.cluster.machines[to];
        if (this.served.delete(connection)) machine?.input(() => machine.host?.clientClosed(connection));
      };
      const lose = (delayUs = 0): void => end({ type: 'lost', why: 'the link has closed' }, delayUs);
      const reply = (messages: readonly ServerMessage[]): void =>
        this.carry(to, from, () => end({ type: 'replied', messages }), lose);
      const arrive = (): void => {
        if (isCancelled || this.closed.has(from)) return;
        if (!this.serve(to, connection, delivery, reply, lose)) end({ type: 'unsent', why: 'the node is down' });
      };
      this.carry(from, to, () => this.cluster.scheduler.after(this.delayUs(mishaps.lateRate) ?? 0, arrive), lose);
      const closesInUs = from === to ? null : this.delayUs(mishaps.closeRate);
      if (closesInUs !== null) {
        lose();
        this.cluster.scheduler.after(closesInUs, cancel);
      }
      return () => {
        isWanted = false;
        if (from === to) cancel();
        else this.carry(from, to, cancel, cancel);
      };
    };
  }

  /** Hands a forwarded call to the node's host. Returns false if the node is not running. */
  private serve(
    node: number,
    connection: number,
    { client, sender: { caller }, view, message }: Parameters<Deliver>[0],
    reply: (messages: readonly ServerMessage[]) => void,
    lose: (delayUs?: number) => void,
  ): boolean {
    const machine = this.cluster.machines[node];
    const host = machine?.host;
    if (machine === undefined || !host) return false;
    // When the node goes down, the caller sometimes notices only by timeout, as after a power loss.
    this.served.set(connection, { node, lose: () => lose(randomChance(this.random, 0.25) ? silenceUs : 0) });
    const replied = (messages: readonly ServerMessage[]): void => {
      if (!this.served.delete(connection)) return;
      // As for a client's connection, a corrupted replica's answers are withheld.
      const isMuted = this.cluster.flips.has(node);
      this.observer.callReplied(node, connection, messages, isMuted);
      if (isMuted) lose();
      else reply(messages);
    };
    const isRegistration = message.type === 'request' && message.request.number === 0;
    const login = ok(caller === undefined || isRegistration ? undefined : { caller, isVerified: true });
    machine.input(() => {
      if (!this.served.has(connection)) return;
      this.observer.callReceived(node, connection, client, message);
      Array.from(host.receiveCall(connection, { client, view, login, message, replied }));
    });
    return true;
  }
}
