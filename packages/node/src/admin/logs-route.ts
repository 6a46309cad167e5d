import type { OutputReader } from '@kimberlite/app-runtime/ports';
import type { LogsBatch, OutputCursor, OutputEntry } from '@kimberlite/wire';
import type { NodeConfig } from '../config/config.ts';
import { keepsDataFrom } from '../config/security-config.ts';
import type { AdminGuard } from './admin-access.ts';
import { type AdminRoute, replyJson } from './admin-route.ts';

const periodMs = 1000;
/** The most clients that may follow the handlers' output at once. Each may search the whole buffer every second. */
const readersAtMost = 16;

function filterOf(query: URLSearchParams): (entry: OutputEntry) => boolean {
  const [search, onlyErrors] = [query.get('search')?.toLowerCase() ?? '', query.has('errors')];
  return ({ stream, function: name = '', text }) =>
    !(onlyErrors && stream === 'stdout') && (search === '' || `${name} ${text}`.toLowerCase().includes(search));
}

/**
 * The output of handlers for the dashboard, as one line of JSON per second. It is a streamed HTTP response, because a
 * browser cannot set the Authorization header on the WebSocket that `kimberlite logs` uses, and polling would add an
 * audit log line per request.
 */
export function logsRoute(
  output: OutputReader,
  guard: Pick<AdminGuard, 'isStillAdmitted'>,
  socketsMax: number,
  config: NodeConfig,
): AdminRoute {
  // Readers may take at most half of the admin port's sockets, because health checks need some too.
  const readersMax = Math.min(readersAtMost, Math.floor(socketsMax / 2));
  let readers = 0;
  const serve: AdminRoute['serve'] = (request, response, query) => {
    const { socket } = request;
    if (socket.destroyed) return;
    if (keepsDataFrom(config, socket.remoteAddress)) {
      const reason = 'it serves data only on loopback; read the logs on its machine, or require tokens';
      return replyJson(response, 403, { ok: false, reason });
    }
    if (readers >= readersMax)
      return replyJson(response, 503, { ok: false, reason: `${readersMax} pages already follow its logs; close one` });
    const matches = filterOf(query);
    const run = query.get('run');
    let cursor: OutputCursor | null =
      run === null ? null : { run, next: Math.max(0, Math.trunc(Number(query.get('next')))) || 0 };
    const send = (): void => {
      if (request.method === 'HEAD' || !guard.isStillAdmitted(request)) return void response.end();
      if (response.writableNeedDrain || response.writableEnded) return;
      const batch: LogsBatch = output.tail(cursor, matches);
      cursor = batch.cursor;
      response.write(`${JSON.stringify(batch)}\n`);
    };
    const timer = setInterval(send, periodMs).unref();
    readers += 1;
    socket.once('close', () => {
      clearInterval(timer);
      readers -= 1;
    });
    response.writeHead(200, {
      'content-type': 'application/x-ndjson',
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      connection: 'close',
    });
    send();
  };
  return { path: '/logs', method: 'GET', role: 'deploy', serve };
}
