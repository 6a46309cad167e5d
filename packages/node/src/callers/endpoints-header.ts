import type { ErrorReport } from '@kimberlite/node-base/answers';
import type { HttpResponse } from '../network/client/simple-response.ts';

export const endpointsHeader = 'kimberlite-endpoints';

/** Adds the endpoints in a `TenantMoved` to a response, as the URLs that an HTTP caller would use. */
export function nameEndpoints(response: HttpResponse, moved: ErrorReport | undefined): void {
  const endpoints = moved?.['endpoints'] as readonly string[] | undefined;
  if (endpoints !== undefined)
    response.setHeader(endpointsHeader, endpoints.map((url) => url.replace(/^ws/, 'http')).join(', '));
}
