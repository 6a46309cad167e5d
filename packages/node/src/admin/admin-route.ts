import type { IncomingMessage, ServerResponse } from 'node:http';
import type { HttpResponse } from '../network/client/simple-response.ts';
import type { Requirement } from './admin-access.ts';

/** A path of the admin port that a feature serves. The port checks host, origin, method and token first. */
export interface AdminRoute {
  readonly path: string;
  /** `GET` includes `HEAD`. A `POST` must carry the action header, which web pages cannot send. */
  readonly method: 'GET' | 'POST';
  /** What the caller needs. `any` leaves checking the token to `serve`. */
  readonly role: Requirement | 'any';
  readonly serve: (request: IncomingMessage, response: ServerResponse, query: URLSearchParams) => void | Promise<void>;
}

export function reply(response: HttpResponse, status: number, type: string, body: string): void {
  response.writeHead(status, {
    'content-type': `${type}; charset=utf-8`,
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  });
  response.end(Buffer.from(body));
}

export const replyJson = (response: HttpResponse, status: number, body: unknown): void =>
  reply(response, status, 'application/json', `${JSON.stringify(body)}\n`);
