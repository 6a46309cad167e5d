import type { RandomState } from '@kimberlite/base';
import { calmLink, type LinkFaults, randomLatencyUs } from '../environment/network.ts';
import type { RunObserver } from '../report/observer.ts';
import type { Scheduler } from '../environment/scheduler.ts';
import { digestBytes, type Trace } from '../trace.ts';

/** The client's end of a connection. */
export interface ClientEnd {
  readonly opened: () => void;
  readonly received: (frame: Uint8Array) => void;
  /** Also called if the connection could not be opened. */
  readonly closed: () => void;
  /** Whether each frame continues the previous one, so that none may be skipped. */
  readonly isStream?: boolean;
}

/** The nodes' end of every connection. */
export interface NodeEnd {
  /** Returns false to refuse the connection, because no process is listening. */
  readonly opened: (node: number, connection: number, client: number) => boolean;
  readonly received: (node: number, connection: number, frame: Uint8Array) => void;
  readonly closed: (node: number, connection: number) => void;
}

interface Connection {
  readonly id: number;
  readonly node: number;
  readonly client: number;
  readonly end: ClientEnd;
  state: 'dialling' | 'open' | 'closed';
  toNodeAtUs: number;
  toClientAtUs: number;
  /** What the client has not read yet, in order. */
  readonly unread: { readonly run: () => void; readonly sizeBytes: number }[];
}

/** How long an end takes to detect a connection that died without being closed. */
const silenceUs = 5_000_000;

/**
 * Connections between clients and nodes. A live connection is ordered and reliable. When it dies, frames in flight are
 * lost. The other end notices after one latency, or after `silenceUs` if the link is cut.
 */
export class ClientLinks {
  private readonly scheduler: Scheduler;
  private readonly trace: Trace;
  private readonly random: RandomState;
  private readonly nodeEnd: NodeEnd;
  private readonly observer: RunObserver | undefined;
  private readonly connections = new Map<number, Connection>();
  private readonly cuts = new Set<string>();
  /** Clients that have stopped reading. */
  private readonly notReading = new Set<number>();
  private faults: LinkFaults = calmLink;
  private nextId = 1;

  constructor(options: {
    readonly scheduler: Scheduler;
    readonly trace: Trace;
    readonly nodeEnd: NodeEnd;
    readonly observer: RunObserver | undefined;
  }) {
    this.scheduler = options.scheduler;
    this.trace = options.trace;
    this.nodeEnd = options.nodeEnd;
    this.observer = options.observer;
    this.random = options.scheduler.random('client links');
  }

  get linkFaults(): LinkFaults {
    return this.faults;
  }

  setFaults(faults: LinkFaults): void {
    this.faults = faults;
  }

  /** Starts a connection; the id is the same on both ends. */
  dial(client: number, node: number, end: ClientEnd): number {
    const connection: Connection = {
      id: this.nextId++,
      node,
      client,
      end,
      state: 'dialling',
      toNodeAtUs: 0,
      toClientAtUs: 0,
      unread: [],
    };
    this.connections.set(connection.id, connection);
    this.note('dial', connection, 0);
    this.notifyObserver(connection, 'dialled');
    this.scheduler.after(this.latencyUs(), () => {
      if (connection.state !== 'dialling') return;
      if (this.isCut(connection)) {
        this.scheduler.after(silenceUs, () => this.endAtClient(connection));
        return;
      }
      if (!this.nodeEnd.opened(node, connection.id, client)) {
        this.notifyObserver(connection, 'refused');
        this.scheduler.after(this.latencyUs(), () => this.endAtClient(connection));
        return;
      }
      connection.state = 'open';
      this.notifyObserver(connection, 'opened');
      this.toClient(connection, () => end.opened());
    });
    return connection.id;
  }

  sendToNode(id: number, frame: Uint8Array): void {
    const connection = this.connections.get(id);
    if (connection === undefined || connection.state !== 'open') return;
    this.note('client-send', connection, digestBytes(frame));
    this.observer?.requestSent(connection.client, connection.node, frame);
    const at = Math.max(connection.toNodeAtUs, this.scheduler.nowUs + this.latencyUs());
    connection.toNodeAtUs = at;
    this.scheduler.after(at - this.scheduler.nowUs, () => {
      if (connection.state !== 'open') return;
      if (this.isCut(connection)) return this.breakAcross(connection);
      this.observer?.requestReceived(connection.client, connection.node, frame);
      this.nodeEnd.received(connection.node, id, frame);
    });
  }

  sendToClient(id: number, frame: Uint8Array): void {
    const connection = this.connections.get(id);
    if (connection === undefined || connection.state !== 'open') return;
    this.note('client-reply', connection, digestBytes(frame));
    this.observer?.replySent(connection.node, connection.client, frame);
    const arrive = (): void => {
      this.observer?.replyReceived(connection.node, connection.client, frame);
      connection.end.received(frame);
    };
    this.toClient(connection, arrive, frame.length);
  }

  /** Called when a node's frame is withheld. A stream cannot continue after the gap, so it is closed. */
  withhold(id: number): void {
    if (this.connections.get(id)?.end.isStream === true) this.closeFromNode(id);
  }

  closeFromClient(id: number): void {
    const connection = this.connections.get(id);
    if (connection === undefined || connection.state === 'closed') return;
    const wasOpen = connection.state === 'open';
    this.forget(connection);
    if (wasOpen) this.scheduler.after(this.latencyUs(), () => this.nodeEnd.closed(connection.node, id));
  }

  /** Breaks a client's open connections. Both ends notice at once. */
  reset(client: number): void {
    for (const connection of [...this.connections.values()]) {
      if (connection.client !== client || connection.state !== 'open') continue;
      this.nodeEnd.closed(connection.node, connection.id);
      this.endAtClient(connection);
    }
  }

  /** Closes the connection after the frames that the node has already sent. */
  closeFromNode(id: number): void {
    const connection = this.connections.get(id);
    if (connection === undefined || connection.state === 'closed') return;
    this.toClient(connection, () => this.endAtClient(connection));
  }

  /**
   * Ends the connections of a node that went down. If `silent`, clients notice only by timeout, as after power loss.
   */
  nodeDown(node: number, silent: boolean): void {
    for (const connection of this.connections.values()) {
      if (connection.node !== node || connection.state !== 'open') continue;
      connection.state = 'closed';
      this.scheduler.after(silent ? silenceUs : this.latencyUs(), () => this.endAtClient(connection));
    }
  }

  cut(client: number, node: number, cut: boolean): void {
    const name = `${client}/${node}`;
    if (cut) this.cuts.add(name);
    else this.cuts.delete(name);
  }

  heal(): void {
    this.cuts.clear();
    for (const client of [...this.notReading]) this.deafen(client, false);
  }

  /** Stops a client from reading, or resumes it and delivers everything that has arrived. */
  deafen(client: number, paused: boolean): void {
    if (paused) this.notReading.add(client);
    else this.notReading.delete(client);
    if (paused) return;
    for (const connection of this.connections.values()) {
      if (connection.client !== client) continue;
      for (const { run } of connection.unread.splice(0)) if (connection.state === 'open') run();
    }
  }

  /** Whether the client has an open or pending connection. */
  isConnected(client: number): boolean {
    for (const connection of this.connections.values()) if (connection.client === client) return true;
    return false;
  }

  /** Bytes that arrived and were not read. */
  waitingBytes(id: number): number {
    return this.connections.get(id)?.unread.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) ?? 0;
  }

  private isCut(connection: Connection): boolean {
    return this.cuts.has(`${connection.client}/${connection.node}`);
  }

  private toClient(connection: Connection, run: () => void, sizeBytes = 0): void {
    const at = Math.max(connection.toClientAtUs, this.scheduler.nowUs + this.latencyUs());
    connection.toClientAtUs = at;
    this.scheduler.after(at - this.scheduler.nowUs, () => {
      if (connection.state !== 'open') return;
      if (this.isCut(connection)) this.breakAcross(connection);
      else if (this.notReading.has(connection.client)) connection.unread.push({ run, sizeBytes });
      else run();
    });
  }

  /** A frame reached a cut link. The connection dies, and both ends notice after `silenceUs`. */
  private breakAcross(connection: Connection): void {
    connection.state = 'closed';
    this.scheduler.after(silenceUs, () => {
      this.nodeEnd.closed(connection.node, connection.id);
      this.endAtClient(connection);
    });
  }

  private endAtClient(connection: Connection): void {
    if (!this.connections.has(connection.id)) return;
    this.forget(connection);
    connection.end.closed();
  }

  private forget(connection: Connection): void {
    this.notifyObserver(connection, 'closed');
    connection.state = 'closed';
    this.connections.delete(connection.id);
  }

  private latencyUs(): number {
    return randomLatencyUs(this.random, this.faults);
  }

  private notifyObserver({ client, node, id }: Connection, what: 'dialled' | 'opened' | 'refused' | 'closed'): void {
    this.observer?.connection(client, node, id, what);
  }

  private note(kind: string, connection: Connection, digest: number): void {
    const { client, node, id } = connection;
    this.trace.event(this.scheduler.nowUs, kind, digest ^ id, () => `client ${client} node ${node} connection ${id}`);
  }
}
