// better-auth checks signatures with one secret, but during a rotation two are valid: `current` and `accepted`. So a
// cookie or link token that was signed with `accepted` is signed again with `current` before better-auth or any hook
// sees the request.
import { createHmac } from 'node:crypto';
import { unescape } from 'node:querystring';
import type { Auth } from 'better-auth';
import { constantTimeEqual } from 'better-auth/crypto';

interface Rotation {
  readonly accepted: string;
  readonly current: string;
}

interface ApiInput {
  readonly headers?: ConstructorParameters<typeof Headers>[0];
  readonly query?: { readonly token?: unknown };
}

/**
 * Replaces a signature by `accepted` with one by `current`, or returns null if `accepted` did not sign the text.
 * Cookies and link tokens both have the form `value.HMAC`.
 */
function signAgain(text: string, encoding: 'base64' | 'base64url', { accepted, current }: Rotation): string | null {
  const value = text.slice(0, text.lastIndexOf('.'));
  const signedBy = (secret: string): string =>
    `${value}.${createHmac('sha256', secret).update(value).digest(encoding)}`;
  return constantTimeEqual(text, signedBy(accepted)) ? signedBy(current) : null;
}

/**
 * Patterns that find signed values, by header. Group 1 is a prefix, and group 2 the value. The bearer plugin's token
 * has the same form as the session cookie's value.
 */
const signedHeaders = { cookie: /(=)([^;\s]{45,})/g, authorization: /^(bearer +)(\S+)/i };

function headersOf(given: ApiInput['headers'], rotation: Rotation): Headers {
  const headers = new Headers(given);
  for (const [name, pattern] of Object.entries(signedHeaders)) {
    const text = headers.get(name)?.replace(pattern, (all, before: string, value: string) => {
      const signed = signAgain(unescape(value), 'base64', rotation);
      return signed === null ? all : before + encodeURIComponent(signed);
    });
    if (text !== undefined) headers.set(name, text);
  }
  return headers;
}

const tokenOf = (given: unknown, rotation: Rotation): string | null =>
  typeof given === 'string' ? signAgain(given, 'base64url', rotation) : null;

function requestOf({ url: given, method, headers, body, signal }: Request, rotation: Rotation): Request {
  const url = new URL(given);
  const token = tokenOf(url.searchParams.get('token'), rotation);
  if (token !== null) url.searchParams.set('token', token);
  return new Request(url, {
    method,
    headers: headersOf(headers, rotation),
    body,
    signal,
    duplex: 'half',
  } as RequestInit);
}

function inputOf(input: ApiInput, rotation: Rotation): ApiInput {
  const token = tokenOf(input.query?.token, rotation);
  return {
    ...input,
    ...(input.headers && { headers: headersOf(input.headers, rotation) }),
    ...(token !== null && { query: { ...input.query, token } }),
  };
}

/** An instance that also takes the signatures of the accepted secret. */
export function accepting(auth: Auth, rotation: Rotation): Auth {
  const api = Object.entries(auth.api as unknown as Record<string, (input?: ApiInput) => unknown>).map(
    ([name, endpoint]) => [
      name,
      Object.assign((input?: ApiInput) => endpoint(input && inputOf(input, rotation)), endpoint),
    ],
  );
  return { ...auth, handler: (request) => auth.handler(requestOf(request, rotation)), api: Object.fromEntries(api) };
}
