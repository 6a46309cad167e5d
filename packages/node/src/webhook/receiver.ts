import { readFile, stat } from 'node:fs/promises';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { err, ok, type Result } from '@kimberlite/base';
import { decodeTextFile } from '@kimberlite/node-base/text-file';
import { version } from '../platform/version.ts';
import type { WebhookMessage } from './message.ts';

// The webhook's URL is a secret. Error messages and the receiver's response may quote it, so a reported problem
// includes only an error code or HTTP status.

/** The timeout of a post. It is shorter than that of the operator's action that sends a test message. */
export const postMsMax = 10_000;
const fileBytesMax = 65_536;

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? 'unknown error';

/** Null unless the text, apart from blank lines and comments, is one HTTP or HTTPS URL. */
export function parseWebhookUrl(text: string): URL | null {
  const [line = '', ...more] = text
    .split(/[\r\n]/)
    .map((each) => each.trim())
    .filter((each) => /^[^#]/.test(each));
  return more.length === 0 && /^https?:\/\/[^\s\p{Cc}\ufffd]+$/iu.test(line) && URL.canParse(line)
    ? new URL(line)
    : null;
}

export async function readWebhookUrl(path: string): Promise<Result<URL, string>> {
  try {
    const file = await stat(path);
    const url =
      file.isFile() && file.size <= fileBytesMax ? parseWebhookUrl(decodeTextFile(await readFile(path))) : null;
    return url === null ? err('the file must hold one URL that starts with https:// or http://') : ok(url);
  } catch (error) {
    return err(`the file cannot be read (${codeOf(error)})`);
  }
}

/** Resolves to the problem, or to null if the receiver has accepted the message. A redirect is not followed. */
export function postMessage(url: URL, message: WebhookMessage, closed: AbortSignal): Promise<string | null> {
  const headers = { 'content-type': 'application/json', 'user-agent': `kimberlite/${version}` };
  const send = url.protocol === 'https:' ? httpsRequest : httpRequest;
  return new Promise<string | null>((resolve, reject) => {
    const request = send(url, { method: 'POST', headers, agent: false, signal: closed });
    const end = (problem: string | null): void => {
      resolve(problem);
      request.destroy();
    };
    const deadline = setTimeout(end, postMsMax, `the receiver did not answer within ${postMsMax / 1000} s`);
    request.once('response', ({ statusCode = 0 }) =>
      end(statusCode >= 200 && statusCode < 300 ? null : `the receiver answered with HTTP ${statusCode}`),
    );
    request.on('error', reject).once('close', () => {
      clearTimeout(deadline);
      resolve('the receiver closed the connection');
    });
    request.end(JSON.stringify(message));
  }).catch((error: unknown) => `the receiver cannot be reached (${codeOf(error)})`);
}
