import type { BetterAuthOptions, BetterAuthPlugin } from 'better-auth';
import type { Secrets } from './secrets.ts';

/** What to do about a plugin that stores a working credential in the tables, or false if it stores none. */
function remedyFor({ id, options }: BetterAuthPlugin, { lasting }: Secrets): string | false {
  switch (id) {
    case 'bearer':
      return !options?.['requireSignature'] && 'give it requireSignature: true';
    case 'email-otp':
      // Hashing is not enough, because trying every six-digit code reverses the hash.
      return ['plain', 'hashed'].includes(options?.['storeOTP'] ?? 'plain') && "give it storeOTP: 'encrypted'";
    case 'phone-number':
      return !options?.['verifyOTP'] && 'let your SMS provider make the codes, and check them in verifyOTP';
    case 'jwt':
      return lasting !== undefined && 'set BETTER_AUTH_SECRETS, and then empty the table jwks';
    default:
      return false;
  }
}

const warned = new WeakSet<BetterAuthPlugin>();

/**
 * Warns once of each plugin that stores a working credential in the tables. The plugin's options are not corrected
 * automatically, because the application's clients depend on them.
 */
export function warnOfReadableCredentials({ plugins = [] }: BetterAuthOptions, secrets: Secrets): void {
  for (const plugin of plugins) {
    const remedy = remedyFor(plugin, secrets);
    if (!remedy || warned.has(plugin)) continue;
    warned.add(plugin);
    console.warn(`defineAuth: the plugin ${plugin.id} lets a reader of the tables act as a user; ${remedy}.`);
  }
}
