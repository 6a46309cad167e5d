import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type FetchedKeys, type Provider, ProviderKeys } from '@kimberlite/auth/verifier';
import type { Logger } from '@kimberlite/host';
import type { StatusWarning } from '@kimberlite/wire';
import { z } from 'zod';
import type { NodeMetrics } from '../metrics/metrics.ts';
import type { NodeConfig } from '../config/config.ts';
import { replacePrivateFile } from '../platform/replace-file.ts';

export interface IdentityProviderOptions {
  readonly config: NodeConfig;
  /** The data directory. Null if the node has none. */
  readonly directory: string | null;
  readonly logger: Logger;
  readonly metrics: NodeMetrics;
}

const fileName = 'provider-keys.json';
/**
 * How long the provider's keys stay in use while they cannot be fetched. A day outlasts a provider's outage, and lets
 * an operator respond the next morning.
 */
const keepSecondsDefault = 86_400;

/** `source` is a hash of the URL, which may hold a secret. Keys from another URL are not used. */
const savedKeys = z.object({ source: z.string(), fetchedAtMs: z.number().min(0).max(4e15), text: z.string() });

/** A node's identity provider. Its last key set is saved, so that a restart during an outage locks out no client. */
export class IdentityProvider {
  readonly provider: Provider;
  private readonly logger: Logger;
  private readonly path: string | null;
  private readonly source: string;
  private unsaved: FetchedKeys | null = null;
  private saving: Promise<void> = Promise.resolve();
  private maySave = false;

  /** Null if the configuration names no provider. */
  static start(options: IdentityProviderOptions): IdentityProvider | null {
    const { authJwksUrl: url, authIssuer: issuer } = options.config;
    return url === undefined || issuer === undefined ? null : new IdentityProvider(url, issuer, options);
  }

  private constructor(url: string, issuer: string, { config, directory, logger, metrics }: IdentityProviderOptions) {
    this.logger = logger;
    this.path = directory && join(directory, fileName);
    this.source = createHash('sha256').update(url).digest('hex');
    const onFetch = (fetched: FetchedKeys | null): void => {
      if (fetched === null) return metrics.count('provider_key_fetch_failures_total', 1);
      this.unsaved = fetched;
      this.save();
    };
    const keepMs = (config.authJwksKeepSeconds ?? keepSecondsDefault) * 1000;
    const keys = new ProviderKeys({ url, keepMs, saved: this.readSaved(), onFetch });
    this.provider = {
      issuer,
      keys,
      audienceClaim: config.authAudienceClaim,
      grantClaim: config.authGrantClaim,
      roleClaim: config.authRoleClaim,
      roles: config.authRoles,
      tenantClaim: config.authTenantClaim,
      tenants: config.authTenants,
    };
    metrics.count('provider_key_fetch_failures_total', 0);
    metrics.watchGauge('provider_keys_expiry_timestamp_seconds', () => keys.expiresAtMs && keys.expiresAtMs / 1000);
  }

  /**
   * Allows saving the key set to the data directory. Call it only once the log is open, because `kimberlite recover`
   * refuses an unformatted directory that is not empty.
   */
  startSaving(): void {
    this.maySave = true;
    this.save();
  }

  warnings(): readonly StatusWarning[] {
    const { problem, admitsLogins, expiresAtMs } = this.provider.keys;
    if (problem === null) return [];
    const fix = 'Check the provider and authJwksUrl.';
    if (!admitsLogins || expiresAtMs === null) {
      return [{ code: 'provider-keys-missing', message: `${problem}, so its tokens cannot log in here. ${fix}` }];
    }
    const until = new Date(expiresAtMs).toISOString();
    return [{ code: 'provider-keys-stale', message: `${problem}; using the previous ones until ${until}. ${fix}` }];
  }

  /** Resolves when nothing more will be written to the data directory. */
  close(): Promise<void> {
    this.provider.keys.close();
    this.maySave = false;
    return this.saving;
  }

  /**
   * Reads the key set that an earlier run has saved. Returns undefined if the file is missing or damaged, and logins
   * then depend on the next fetch.
   */
  private readSaved(): FetchedKeys | undefined {
    try {
      const saved = this.path === null ? undefined : savedKeys.parse(JSON.parse(readFileSync(this.path, 'utf8')));
      return saved?.source === this.source ? saved : undefined;
    } catch {
      return undefined;
    }
  }

  private save(): void {
    const { path, source } = this;
    if (path === null || !this.maySave) return;
    this.saving = this.saving.then(async () => {
      const fetched = this.unsaved;
      this.unsaved = null;
      if (fetched === null) return;
      try {
        await replacePrivateFile(path, (file) => file.writeFile(JSON.stringify({ source, ...fetched })), {
          flush: 'sync',
        });
      } catch (error) {
        this.logger.write('warn', `cannot save the identity provider's keys to ${fileName}`, { error: String(error) });
        // Remove the older file, because it may hold a key that has been withdrawn.
        await rm(path, { force: true }).catch(() => {});
      }
    });
  }
}
