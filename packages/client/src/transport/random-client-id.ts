import { type ClientId, clientId, toHex } from '@kimberlite/base';

export const randomClientId = (): ClientId => clientId(toHex(crypto.getRandomValues(new Uint8Array(16))));
