/**
 * Whether a certificate has this name. Matches exactly, without wildcards. Node escapes a comma inside a name, so
 * splitting is safe. The source text also runs in the watchdog's thread, so it must not refer to anything outside itself.
 */
export const hasName = (alternativeNames: string | undefined, name: string): boolean =>
  (alternativeNames ?? '').split(', ').some((entry) => entry === `URI:${name}` || entry === `DNS:${name}`);
