import type { Address } from './address.ts';
import type { NodeConfig } from './config.ts';

export const letsEncryptDirectory = 'https://acme-v02.api.letsencrypt.org/directory';

/** Where a node with `domains` serves them. */
export const publicAddresses = ({ https, http }: NodeConfig): { readonly https: Address; readonly http: Address } => ({
  https: https ?? { host: '::', port: 443 },
  http: http ?? { host: '::', port: 80 },
});

/** The HTTPS origin of each name in `domains`, in the same order. */
export const publicOrigins = (config: NodeConfig): readonly string[] =>
  (config.domains ?? []).map((name) => new URL(`https://${name}:${publicAddresses(config).https.port}`).origin);
