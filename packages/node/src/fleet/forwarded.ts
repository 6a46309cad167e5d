import { z } from 'zod';
import type { Fleet } from './fleet.ts';
import type { HttpRequest } from '../network/client/simple-request.ts';

/**
 * In a forwarded request, this header describes the original request. In a response, it means that the request was
 * neither run nor passed on.
 */
export const forwardedHeader = 'kimberlite-forwarded';

const schema = z.object({
  /** The number of clusters that have forwarded the request. */
  hops: z.int().positive(),
  /** The request's `Origin`, which the first node has checked against its own allowed origins. */
  origin: z.string().optional(),
  /**
   * The anonymous caller's address, by which its limits are counted. It must contain no space, or `formatSource` would
   * produce text that parses as a trusted relay connection.
   */
  address: z
    .string()
    .regex(/^[!-~]{1,128}$/)
    .optional(),
  /** The URL of a request to a route, as its caller wrote it. */
  url: z.url().optional(),
  /** The origin of `url`, if it is a forwarding cluster's own. The new cluster does not know the old one's names. */
  siteOrigin: z.url().optional(),
});

export type Forwarded = z.output<typeof schema>;

export const formatForwarded = (forwarded: Forwarded): string =>
  Buffer.from(JSON.stringify(forwarded)).toString('base64url');

/**
 * Parses the forwarding header, or returns null if the request was not forwarded. The caller's address, the URL and the
 * site's origin are accepted only if the sender has proved that it is a node of a known cluster.
 */
export function forwardedOf(request: HttpRequest, fleet: Fleet): Forwarded | null {
  const text = request.headers[forwardedHeader];
  if (typeof text !== 'string') return null;
  try {
    const given = schema.parse(JSON.parse(Buffer.from(text, 'base64url').toString()));
    return fleet.senderOf(request) === null ? { hops: given.hops, origin: given.origin } : given;
  } catch {
    return null;
  }
}
