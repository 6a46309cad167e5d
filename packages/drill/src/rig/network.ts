import { Path, TcpProxy } from './proxy.ts';

/** The proxies of a cluster: one for each ordered pair of nodes, or one in front of each client port. */
export class Network {
  private readonly paths = new Map<string, Path>();
  private readonly peerProxies: { readonly ends: readonly number[]; readonly proxy: TcpProxy }[] = [];
  private readonly clientProxies: TcpProxy[] = [];

  /** Returns the port that node `from` must dial to reach the peer port of node `to`. */
  readonly routePeer = (from: number, to: number, port: number): Promise<number> => {
    const proxy = new TcpProxy(port, this.path(from, to), this.path(to, from));
    this.peerProxies.push({ ends: [from, to], proxy });
    return proxy.listen();
  };

  /** Returns the port that clients must dial to reach a client port. */
  readonly routeClient = (port: number): Promise<number> => {
    const proxy = new TcpProxy(port, new Path(), new Path());
    this.clientProxies.push(proxy);
    return proxy.listen();
  };

  /** The paths from each of `senders` to each other node among `receivers`. */
  between(senders: readonly number[], receivers: readonly number[]): Path[] {
    return senders.flatMap((from) => receivers.filter((to) => to !== from).map((to) => this.path(from, to)));
  }

  /** Closes the connections between two nodes, and returns their number. */
  dropPeers(a: number, b: number): number {
    const proxies = this.peerProxies.filter(({ ends }) => ends.includes(a) && ends.includes(b));
    return sum(proxies.map(({ proxy }) => proxy.dropConnections()));
  }

  /** Closes the connections of all clients, and returns their number. */
  dropClients(): number {
    return sum(this.clientProxies.map((proxy) => proxy.dropConnections()));
  }

  get clientsAccepted(): number {
    return sum(this.clientProxies.map(({ accepted }) => accepted));
  }

  close(): void {
    for (const { proxy } of this.peerProxies) proxy.close();
    for (const proxy of this.clientProxies) proxy.close();
  }

  private path(from: number, to: number): Path {
    const key = `${from}>${to}`;
    const path = this.paths.get(key) ?? new Path();
    this.paths.set(key, path);
    return path;
  }
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

/** Returns a function that tells how far a count of these paths has risen since this call. */
export function meter(paths: readonly Path[], count: keyof Path['counts']): () => number {
  const total = (): number => sum(paths.map(({ counts }) => counts[count]));
  const start = total();
  return () => total() - start;
}
