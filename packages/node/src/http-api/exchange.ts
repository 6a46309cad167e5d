import type { ResponseBudget } from './response-budget.ts';
import type { HttpRequest } from '../network/client/simple-request.ts';
import type { HttpResponse } from '../network/client/simple-response.ts';

/** One request, from its headers until its response has been sent or its connection has closed. */
export class Exchange {
  readonly request: HttpRequest;
  readonly response: HttpResponse;
  readonly budget: ResponseBudget;
  /** Sets how many bytes this response counts for in `budget`. */
  readonly resize: (bytes: number) => void;
  hasEnded = false;
  /**
   * The capacity that the request has taken. It is released when the work has ended, which can be after the caller has
   * left.
   */
  admission: { release(): void } | undefined;
  private readonly listeners: (() => void)[] = [];
  private controller: AbortController | undefined;

  constructor(request: HttpRequest, response: HttpResponse, budget: ResponseBudget) {
    this.request = request;
    this.response = response;
    this.budget = budget;
    this.resize = budget.open();
  }

  /** Calls the listener at the end, or at once if that has passed. */
  onEnd(listener: () => void): void {
    if (this.hasEnded) listener();
    else this.listeners.push(listener);
  }

  get ended(): Promise<void> {
    return new Promise((resolve) => this.onEnd(resolve));
  }

  /**
   * A signal that aborts when the exchange ends. It is created on demand, because that is costly and only requests
   * forwarded to another cluster need it.
   */
  get signal(): AbortSignal {
    return this.hasEnded ? AbortSignal.abort('ended') : (this.controller ??= new AbortController()).signal;
  }

  end(): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.controller?.abort('ended');
    for (const listener of this.listeners) listener();
  }
}
