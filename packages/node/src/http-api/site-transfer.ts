import {
  nameOfPath,
  properPath,
  readPart,
  responseFor,
  type Site,
  type SiteFile,
  wantsPage,
} from '@kimberlite/app-runtime';
import { type Answer, refusal } from '@kimberlite/node-base/answers';
import type { NodeMetrics } from '../metrics/metrics.ts';
import type { InputScheduler, Steps } from '../network/client/input-scheduler.ts';
import type { SocketBudget } from '../network/socket-budget.ts';
import { downloadStallMs } from '../network/socket-limits.ts';
import type { Visitors } from '../security/visitors.ts';
import type { Exchange } from './exchange.ts';
import type { HttpResponse } from '../network/client/simple-response.ts';

/** The size of the parts in which a file is sent. A download holds one in memory, and encrypts it without yielding. */
const partBytes = 65_536;

export interface SiteOptions {
  readonly site: Site;
  readonly inputs: InputScheduler;
  readonly visitors: Visitors;
  readonly budget: SocketBudget;
  readonly metrics: NodeMetrics;
}

export const notInSite: Answer = refusal(404, 'WrongUsage', 'no route or file has this path');

function* write(response: HttpResponse, part: Buffer, written: () => void): Steps {
  yield 0;
  response.write(part, written);
}

/** Answers one GET or HEAD from the site, which is public. */
export class SiteTransfer {
  private readonly exchange: Exchange;
  private readonly options: SiteOptions;
  private wake: () => void = () => {};

  constructor(exchange: Exchange, options: SiteOptions) {
    this.exchange = exchange;
    this.options = options;
    exchange.onEnd(() => this.wake());
  }

  /**
   * Sends the requested file. Resolves with null once it is sent or the caller has left, and otherwise with the answer
   * to send instead. `isGuarded` tells whether a route takes precedence over the file at a path.
   */
  async run(
    { pathname, search }: URL,
    hasFallback: boolean,
    isGuarded: (path: string) => boolean,
  ): Promise<Answer | null> {
    const { request, response } = this.exchange;
    const { site, budget } = this.options;
    const name = nameOfPath(pathname);
    if (name === null) return notInSite;
    // For a pipelined request, wait until the earlier responses are sent before opening a file or taking memory.
    if (response.socket === null) await this.until((done) => response.on('socket', done));
    budget.downloading(request.socket);
    let file = await site.find(name, this.isOpen);
    const proper = file && properPath(pathname, name, file.name);
    if (proper !== null) {
      // Redirect to the file's canonical path, unless a route takes precedence there. The redirect would then reveal
      // that the hidden file exists.
      if (proper === `${pathname}/` || !isGuarded(proper))
        return { status: 307, chunks: [], headers: { location: proper + search } };
      file = null;
    }
    if (hasFallback && wantsPage(name, request.headers)) file ??= await site.find('', this.isOpen);
    if (!this.isOpen()) return null;
    if (file === null) return notInSite;
    await this.send(file);
    return null;
  }

  private readonly isOpen = (): boolean => !this.exchange.hasEnded;

  private async send(file: SiteFile): Promise<void> {
    const { request, response } = this.exchange;
    const { site, budget, inputs, visitors, metrics } = this.options;
    const { status, headers, body } = responseFor(request, file, await site.contents.of(file));
    const { start = 0, end = 0, copy } = body ?? {};
    const account = { tenant: 'site', caller: visitors.addressOf(request), isRelayed: true };
    const stalled = setTimeout(() => request.socket.destroy(), downloadStallMs).unref();
    this.exchange.onEnd(() => clearTimeout(stalled));
    metrics.countResponse(status);
    response.writeHead(status, headers);
    for (let at = start; at < end && this.isOpen(); at += partBytes) {
      budget.downloading(request.socket);
      stalled.refresh();
      const to = Math.min(end, at + partBytes);
      const part = copy?.subarray(at, to) ?? (await readPart(file, at, to));
      await this.until((done) => inputs.add(account, write(response, part, done)));
    }
    response.end();
  }

  /** Waits until `begin` calls back or the exchange ends. */
  private until(begin: (done: () => void) => void): Promise<void> {
    return new Promise((resolve) => (this.isOpen() ? begin((this.wake = resolve)) : resolve()));
  }
}
