import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ResponseBudget } from './response-budget.ts';

/** One request, from its headers until its response has been sent or its connection has closed. */
export class Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly budget: ResponseBudget;
  /** Sets the size with which the response is counted. */
  readonly resize: (bytes: number) => void;
  readonly ended: Promise<void>;
  hasEnded = false;
  private resolve: (() => void) | undefined;
  private controller: AbortController | undefined;

  constructor(request: IncomingMessage, response: ServerResponse, budget: ResponseBudget) {
    this.request = request;
    this.response = response;
    this.budget = budget;
    this.resize = budget.open();
    this.ended = new Promise((resolve) => (this.resolve = resolve));
  }

  /** Aborted at the end. It is costly to make, and only a request for another cluster needs it. */
  get signal(): AbortSignal {
    return this.hasEnded ? AbortSignal.abort('ended') : (this.controller ??= new AbortController()).signal;
  }

  end(): void {
    this.hasEnded = true;
    this.controller?.abort('ended');
    this.resolve?.();
  }
}
