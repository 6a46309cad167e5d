import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTcpServer, type Socket, type Server as TcpServer } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import type { Logger } from '@kimberlite/host';
import { expire } from '@kimberlite/node-base/expire';
import type { Address } from '../config/address.ts';
import { HttpIntake, type HttpIntakeOptions } from '../network/client/http-intake.ts';
import type { HttpListener } from '../network/client/simple-response.ts';
import { listenOn } from '../network/listen.ts';
import type { SocketBudget } from '../network/socket-budget.ts';
import { upgradeServerOptions } from '../network/socket-limits.ts';
import { isPublic } from '../security/node-tls.ts';
import { challengePath } from './name-check.ts';

export interface PublicPortsOptions extends HttpIntakeOptions {
  readonly domains: readonly string[];
  readonly addresses: { readonly https: Address; readonly http: Address };
  /** The socket budget of the client port, which these ports share. */
  readonly budget: SocketBudget;
  /** Takes over a connection to the HTTPS port, before its TLS handshake. */
  readonly accept: (socket: Socket) => void;
  readonly answerTo: (token: string) => string | undefined;
  /** Whether a node that has just started should get browsers' requests. */
  readonly isReady: () => boolean;
  readonly logger: Logger;
}

/** How long a connection to the plain HTTP port may last. It carries only an ACME challenge or a redirect. */
const httpConnectionMs = 5000;
const reopenMs = { notReady: 25, failed: 5000 } as const;
/** How long a closing port keeps accepting connections, while it waits for its accept queue to empty. */
const backlogMsMax = 100;
/** If an iteration of the event loop is shorter than this and accepts nothing, the accept queue counts as empty. */
const shortIterationMs = 2;

/**
 * The HTTPS URL to redirect to, which always has one of `domains`. A caller that named no port gets none, because the
 * standard ports may be mapped to the node's.
 */
export function redirectTarget(host: string, path: string, domains: readonly string[], httpsPort: number): string {
  const [name = '', port = '80'] = host
    .toLowerCase()
    .split(/\.?(?::(?=\d+$)|$)/)
    .filter(Boolean);
  const suffix = port === '80' || httpsPort === 443 ? '' : `:${httpsPort}`;
  return `https://${domains.includes(name) ? name : domains[0]}${suffix}${/^\/[!-~]*$/.test(path) ? path : '/'}`;
}

/**
 * The HTTPS port, which is a second entrance to the client port, and the HTTP port, which answers challenges and
 * redirects.
 */
export class PublicPorts {
  private readonly options: PublicPortsOptions;
  private readonly https: TcpServer;
  private readonly http: Server;
  private isClosed = false;
  private acceptedCount = 0;

  constructor(options: PublicPortsOptions) {
    this.options = options;
    // Use the same socket options as `http.Server`, because the client port's HTTP server takes over these connections.
    this.https = createTcpServer({ allowHalfOpen: true, noDelay: true }, options.accept);
    this.https.on('connection', () => (this.acceptedCount += 1));
    this.http = createServer(upgradeServerOptions, (request, response) => this.answer(request, response));
    void new HttpIntake(this.http, options);
    options.budget.guard(this.http);
    this.http.on('connection', (socket) => {
      const deadline = setTimeout(() => socket.destroy(), httpConnectionMs).unref();
      socket.once('close', () => clearTimeout(deadline));
    });
  }

  /**
   * Opens both ports, or rejects with a `ListenError`. If the node is not ready, the HTTPS port is closed again until
   * it is, because a browser tries another node only if its connection is refused.
   */
  async listen(): Promise<void> {
    for (const key of ['https', 'http'] as const) await listenOn(this[key], this.options.addresses[key], key);
    if (this.options.isReady()) return;
    this.https.close();
    this.reopenAfter(reopenMs.notReady);
  }

  /**
   * Refuses new connections at once, so that browsers try another address. Resolves when the client port has closed the
   * existing HTTPS connections.
   */
  close(): Promise<void> {
    this.isClosed = true;
    this.http.close().closeAllConnections();
    return new Promise((resolve) => void this.https.close(() => resolve()));
  }

  /**
   * Closes the ports, and waits up to `waitMs` for the HTTPS connections to end. The node must serve them meanwhile,
   * because a browser that has connected tries no other address, even if it is still in its handshake. Returns how
   * much of that time it used.
   */
  async drain(waitMs: number): Promise<number> {
    const startMs = performance.now();
    const late = expire(waitMs);
    await this.acceptBacklog(Math.min(waitMs, backlogMsMax));
    await Promise.race([this.close(), late]);
    return Math.min(waitMs, performance.now() - startMs);
  }

  /** Once the port is closed, makes each response end its connection, so that the next request goes to another node. */
  readonly dismiss: HttpListener = (request, response) => {
    if (this.isClosed && isPublic(request.socket)) response.setHeader('connection', 'close');
  };

  /**
   * Closing a port resets the connections that the system has completed but this process has not accepted yet. Node
   * accepts one in each iteration of the event loop.
   */
  private async acceptBacklog(waitMs: number): Promise<void> {
    const untilMs = performance.now() + waitMs;
    // The current iteration may have checked the port already.
    await setImmediate();
    while (performance.now() < untilMs) {
      const [countBefore, startMs] = [this.acceptedCount, performance.now()];
      await setImmediate();
      if (this.acceptedCount === countBefore && performance.now() - startMs < shortIterationMs) return;
    }
  }

  private reopenAfter(delayMs: number): void {
    const { isReady, addresses, logger } = this.options;
    setTimeout(() => {
      if (this.isClosed) return;
      if (!isReady()) return this.reopenAfter(reopenMs.notReady);
      listenOn(this.https, addresses.https, 'https').catch((error: Error) => {
        logger.write('error', 'cannot open the HTTPS port; retrying', { error: error.message });
        this.reopenAfter(reopenMs.failed);
      });
    }, delayMs).unref();
  }

  private answer({ url = '/', headers }: IncomingMessage, response: ServerResponse): void {
    const { domains, addresses, answerTo } = this.options;
    response.setHeader('connection', 'close');
    if (!url.startsWith(challengePath)) {
      const location = redirectTarget(headers.host ?? '', url, domains, addresses.https.port);
      return void response.writeHead(308, { location }).end();
    }
    const answer = answerTo(url.slice(challengePath.length));
    response.writeHead(answer === undefined ? 404 : 200, { 'content-type': 'text/plain', 'cache-control': 'no-store' });
    response.end(answer ?? 'this cluster has no such challenge\n');
  }
}
