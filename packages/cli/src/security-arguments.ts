import { dayMs } from '@kimberlite/auth/certificates';
import { isHex128 } from '@kimberlite/base';
import { canonicalHost } from '@kimberlite/operations';
import { UsageFailure } from '@kimberlite/tooling';

/** For `argParser`: a comma-separated list. Repeating the option extends it. */
export const listOf =
  (flag: string, parse: (text: string, flag: string) => string = (text) => text) =>
  (text: string, earlier: readonly string[] = []): readonly string[] => {
    const items = text.split(',').flatMap((item) => item.trim() || []);
    if (items.length === 0) throw new UsageFailure(`${flag} is empty. Give it a comma-separated list.`);
    return [...earlier, ...items.map((item) => parse(item, flag))];
  };

export function parseHost(text: string, flag: string): string {
  const host = canonicalHost(text);
  if (host !== null) return host;
  throw new UsageFailure(
    `${flag}: "${text}" is not a host that clients can connect to. ` +
      'Use a name or IP address without a scheme, port or wildcard, such as db-0.internal or 10.0.0.1.',
  );
}

export function parseClusterId(text: string): string {
  if (isHex128(text.toLowerCase())) return text.toLowerCase();
  throw new UsageFailure(
    `--cluster-id must be 32 hex digits, not "${text}". Copy clusterId from a node's configuration.`,
  );
}

/** A century: longer lifetimes are typing errors. */
export const lifetimeDaysMax = 36_500;
const unitMs: Readonly<Record<string, number>> = {
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: dayMs,
  w: 7 * dayMs,
  y: 365 * dayMs,
};

/** Parses a lifetime such as `15m` or `1h30m` into milliseconds. */
export function parseTtl(text: string, flag = '--ttl'): number {
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)([smhdwy])/g)];
  const ms = parts.reduce((sum, [, count, unit = '']) => sum + Number(count) * (unitMs[unit] ?? 0), 0);
  if (parts.map(([part]) => part).join('') === text && ms >= 1000 && ms <= lifetimeDaysMax * dayMs) return ms;
  throw new UsageFailure(
    `${flag} must be from 1s to 100y, with a unit (s, m, h, d, w or y), not "${text}". Example: 15m`,
  );
}
