export type { Caller, Role } from '@kimberlite/base';
export { readUnverifiedToken } from './claims.ts';
export { createToken, type TokenOptions } from './create-token.ts';
export { generateSigningKey, type SigningKeyPair } from './signing-key.ts';
