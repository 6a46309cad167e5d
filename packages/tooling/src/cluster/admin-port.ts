import { type IncomingMessage, request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';

// The client of a node's admin port. It avoids `fetch`, which cannot be given a private CA, and follows no redirects.

/** The size limit of an answer. It is several times the largest one, which is the listing of a data directory. */
export const adminAnswerBytesMax = 16 * 1_048_576;

const actionHeader = 'x-kimberlite-action';

export interface AdminPortRequest {
  readonly token?: string | undefined;
  /** The trusted authorities, in PEM format. */
  readonly ca?: string | undefined;
  /** Ends the request, also while its answer is being read. */
  readonly signal: AbortSignal;
  /** Makes the request a POST, which only a node of this cluster accepts. */
  readonly action?: { readonly cluster: string; readonly content?: string | undefined };
  /** How long the node may send nothing before the request fails. */
  readonly silenceMsMax?: number;
  /** Whether to keep the connection for the next request, which saves a frequent poll its TLS handshakes. */
  readonly keepsConnection?: boolean;
}

/**
 * Sends a request, and resolves when the answer's head arrives. Rejects if the connection fails, but throws at once if
 * the URL or a header is invalid.
 */
export function openAdminRequest(url: string, options: AdminPortRequest): Promise<IncomingMessage> {
  const { token, ca, signal, action, silenceMsMax, keepsConnection = false } = options;
  const headers = {
    ...(action !== undefined && { [actionHeader]: action.cluster }),
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  };
  const send = new URL(url).protocol === 'https:' ? httpsRequest : httpRequest;
  const method = action === undefined ? 'GET' : 'POST';
  const agent = keepsConnection ? undefined : false;
  const request = send(url, { method, headers, ca, agent, signal, timeout: silenceMsMax });
  if (silenceMsMax !== undefined)
    request.on('timeout', () => request.destroy(new Error(`no data for ${silenceMsMax} ms`)));
  return new Promise((resolve, reject) => request.on('response', resolve).on('error', reject).end(action?.content));
}

/** Reads an answer, but drops the connection once it exceeds `bytesMax`. A longer result is therefore incomplete. */
export async function readAdminAnswer(answer: AsyncIterable<Buffer>, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of answer) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > bytesMax) break;
  }
  return Buffer.concat(chunks);
}

/** Returns the answer, whatever its HTTP status. Rejects if the connection fails or the answer is too large. */
export async function askAdminPort(
  url: string,
  options: AdminPortRequest,
): Promise<{ readonly status: number; readonly text: string }> {
  const response = await openAdminRequest(url, options);
  const body = await readAdminAnswer(response, adminAnswerBytesMax);
  if (body.length > adminAnswerBytesMax) throw new RangeError(`the answer exceeds ${adminAnswerBytesMax} bytes`);
  return { status: response.statusCode ?? 0, text: body.toString() };
}
