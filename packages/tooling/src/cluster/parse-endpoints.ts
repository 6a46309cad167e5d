import { redactTokens } from '@kimberlite/base';
import { UsageFailure } from '../failure.ts';

export function parseEndpoints(text: string, where: string): readonly string[] {
  const parts = text
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '');
  if (parts.length === 0) throw new UsageFailure(`${where} contains no endpoint. Example: ws://127.0.0.1:7001`);
  return parts.map((part) => checkEndpoint(part, where));
}

function checkEndpoint(text: string, where: string): string {
  const wanted = 'Example: ws://127.0.0.1:7001';
  const shown = redactTokens(text);
  if (!/^wss?:\/\//i.test(text)) {
    throw new UsageFailure(`${where}: "${shown}" is not a ws:// or wss:// URL. ${wanted}`);
  }
  let url: URL;
  try {
    url = new URL(text);
  } catch {
    throw new UsageFailure(`${where}: "${shown}" is not a valid URL. ${wanted}`);
  }
  if (url.username !== '' || url.password !== '' || url.pathname !== '/' || url.search !== '' || url.hash !== '') {
    throw new UsageFailure(
      `${where}: "${shown}" must not contain credentials, a path, a query or a fragment. ${wanted}`,
    );
  }
  return url.href.replace(/\/$/, '');
}
