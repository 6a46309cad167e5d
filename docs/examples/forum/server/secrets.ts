import { createHmac, timingSafeEqual } from 'node:crypto';

/** Limits how long a recorded webhook can be replayed. */
const signatureAgeSecondsMax = 300;

export function setting(name: string): string {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set; add it to the environment of the nodes`);
  return value;
}

function isSame(given: string, expected: string): boolean {
  const [a, b] = [Buffer.from(given), Buffer.from(expected)];
  return a.length === b.length && timingSafeEqual(a, b);
}

/** The payment provider signs `TIMESTAMP.BODY` with a shared secret. */
export function isSigned(headers: Headers, body: string): boolean {
  const seconds = Number(headers.get('x-timestamp'));
  const expected = createHmac('sha256', setting('WEBHOOK_SECRET')).update(`${seconds}.${body}`).digest('hex');
  const isRecent = Math.abs(Date.now() / 1000 - seconds) <= signatureAgeSecondsMax;
  return isRecent && isSame(headers.get('x-signature') ?? '', expected);
}
