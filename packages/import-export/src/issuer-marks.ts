import type { CarryOver } from '@kimberlite/kernel';

// A revocation of a subject is meant for the tokens that its cluster accepted. In a cluster with other keys, it would
// only end unrelated tokens of the same name. So an export names its cluster's issuers of tokens, by fingerprint.
//
// Release 0.6.0 refuses a CarryOver with an unknown member. Each issuer is therefore an entry in the command's list: an
// expired revocation that matches no token. Every command has these marks, because an import may resume at any line.

const prefix = 'kimberlite.issuer:';

export type Entry = CarryOver['revocations' | 'signOuts'][number];

/** The most issuers that a command names. A cluster with more is treated as if its issuers were unknown. */
export const issuersMax = 100;

export const issuerMarks = (kind: 'tokenId' | 'session', issuers: readonly string[]): Entry[] =>
  issuers.length > issuersMax ? [] : issuers.map((issuer) => [kind, prefix + issuer, 0, 0] as Entry);

export const isIssuerMark = ([, name, at]: Entry): boolean => at === 0 && name.startsWith(prefix);

export const markedIssuers = (entries: readonly Entry[]): string[] =>
  entries.filter(isIssuerMark).map(([, name]) => name.slice(prefix.length));

/** Gives the fingerprints of a cluster's keys and identity provider, or none if they are unknown. */
export type IssuersOf = () => Promise<readonly string[]>;
