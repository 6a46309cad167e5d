import { sign } from 'node:crypto';
import type { TokenOptions } from './create-token.ts';
import { checkedLength, prepareToken } from './prepare-token.ts';

const encoded = (part: object): string => Buffer.from(JSON.stringify(part)).toString('base64url');

/** Like `createToken`, for a caller that cannot wait. jose signs only asynchronously. */
export function createTokenNow(options: TokenOptions): string {
  const { key, alg, payload } = prepareToken(options);
  const signed = `${encoded({ alg, typ: 'JWT' })}.${encoded(payload)}`;
  const hash = alg === 'EdDSA' ? null : `sha${alg.slice(2)}`;
  const signature = sign(hash, Buffer.from(signed), { key, dsaEncoding: 'ieee-p1363' });
  return checkedLength(`${signed}.${signature.toString('base64url')}`);
}
