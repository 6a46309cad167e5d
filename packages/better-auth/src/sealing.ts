// Encrypts an application's text, such as a reset link that waits in `$actions`.
import type { ActionContext } from '@kimberlite/functions';
import type { BetterAuthOptions } from 'better-auth';
import { symmetricDecrypt, symmetricEncrypt } from 'better-auth/crypto';
import { derive, knownSecrets, secretsOf, unknownSecret } from './secrets.ts';

const prefix = 'sealed:';

/**
 * Derives a separate key for sealing, so that `unseal` cannot decrypt better-auth's values, nor better-auth a sealed
 * text.
 */
const keyOf = (secret: string): string => derive(secret, 'sealed text');

export async function seal(options: BetterAuthOptions, context: ActionContext, text: string): Promise<string> {
  if (typeof text !== 'string') throw new TypeError('auth.seal: pass text; use JSON.stringify for other values');
  const { current } = await secretsOf(options, context);
  // Encrypt the text as JSON. Plain UTF-8 encoding and decoding would lose a byte order mark and lone surrogates.
  return prefix + (await symmetricEncrypt({ key: keyOf(current), data: JSON.stringify(text) }));
}

export async function unseal(options: BetterAuthOptions, context: ActionContext, sealed: string): Promise<string> {
  if (typeof sealed !== 'string' || !sealed.startsWith(prefix))
    throw new TypeError("auth.unseal: pass the action's context and the result of auth.seal");
  const data = sealed.slice(prefix.length);
  for await (const secret of knownSecrets(await secretsOf(options, context), context)) {
    const json = await symmetricDecrypt({ key: keyOf(secret), data }).catch(() => null);
    if (json !== null) return JSON.parse(json) as string;
  }
  throw new Error(`auth.unseal: ${unknownSecret('this text')}`);
}
