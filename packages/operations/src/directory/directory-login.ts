import { resolve } from 'node:path';
import { createTokenNow } from '@kimberlite/auth/sign-now';
import { type Role, withTls } from '@kimberlite/base';
import { type ClusterStatus, clusterStatus } from '@kimberlite/client';
import { advertisedUrls, andPublicAuthorities } from '@kimberlite/node';
import {
  checkToken,
  type Endpoints,
  fail,
  parseEndpoints,
  readAuthorities,
  statusTimeoutMs,
  tokenReader,
} from '@kimberlite/tooling';
import { relayAction, type RelayTarget } from '../operate.ts';
import { askDocument, type Asked } from '../sysdump/ask-node.ts';
import type { ClusterDirectory } from './cluster-directory.ts';
import { fileNames, rotationFiles } from './credential-files.ts';
import { readSigningKey } from './read-keys.ts';

export interface LoginContext {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Relative paths start here. */
  readonly directory: string;
}

/** Options that replace the directory's endpoints and tokens, and add to its CA. */
export interface LoginOptions {
  readonly endpoints?: string;
  readonly tokenFile?: string;
  readonly ca?: string;
  /** Signs tokens that the other clusters with this signing key accept too. */
  readonly isForFleet?: boolean;
}

/** The subject of the tokens that a command signs for its own use. */
export const ownSubject = 'kimberlite cli';
/** The lifetime of a command's own token, which outlasts the longest `--wait`. */
const ownTokenTtlMs = 2 * 3_600_000;
/** The lifetime of a token for deploying, which must outlast a long migration. */
const deployTokenTtlMs = 24 * 3_600_000;
/** How often a command that keeps running signs a new token, and notices a rotated key or CA. */
const renewMs = 60_000;

/**
 * Calls `read` for each name, and skips those for which it throws. A lost or damaged key is a reason to rotate keys, so
 * it must not prevent the rotation.
 */
export function readable<T>(names: readonly string[], read: (name: string) => T): readonly T[] {
  return names.flatMap((name) => {
    try {
      return [read(name)];
    } catch {
      return [];
    }
  });
}

/**
 * Caches the result of `read` for `renewMs`, and keeps the last result while `read` throws. It uses the wall clock,
 * which also advances while a laptop sleeps.
 */
function renewing<T>(read: () => T): () => T {
  let [value, readAtMs] = [read(), Date.now()];
  return () => {
    if (Math.abs(Date.now() - readAtMs) < renewMs) return value;
    try {
      [value, readAtMs] = [read(), Date.now()];
    } catch {
      // Keep the old value, because the file may be in the middle of being replaced.
    }
    return value;
  };
}

/**
 * The tokens to try, starting with the one most likely to be accepted. During a rotation, the nodes differ in which
 * keys they trust.
 */
function tokensOf(
  context: LoginContext,
  directory: ClusterDirectory,
  options: LoginOptions,
  role: Role | 'deploy',
): readonly string[] {
  const tokenIn = (path: string): string =>
    tokenReader({ source: '--token-file', path: resolve(context.directory, path) })();
  if (options.tokenFile !== undefined) return [tokenIn(options.tokenFile)];
  const keys = readable([fileNames.signingKey, rotationFiles('signing-key').newKey], (name) =>
    readSigningKey(directory.file(name)),
  );
  const rights = role === 'deploy' ? ({ role: 'admin', deploy: true, ttlMs: deployTokenTtlMs } as const) : { role };
  const audience = options.isForFleet === true ? {} : { audience: directory.clusterId };
  const claims = { ...rights, ...audience, tenantId: 'all', subject: ownSubject } as const;
  const signed = readable([...new Set(keys)], (key) => createTokenNow({ key, ttlMs: ownTokenTtlMs, ...claims }));
  const { KIMBERLITE_TOKEN: text = '', KIMBERLITE_TOKEN_FILE: file = '' } = context.env;
  return [
    ...signed,
    ...readable(role === 'deploy' ? [file] : [directory.file(fileNames.adminToken), file], tokenIn),
    ...readable([text], (token) => checkToken(token, 'KIMBERLITE_TOKEN')),
  ];
}

function authoritiesOf(context: LoginContext, directory: ClusterDirectory, options: LoginOptions): string {
  const { newPublic, oldPublic } = rotationFiles('ca');
  const read = (source: string) => (path: string) =>
    readAuthorities({ source, path: resolve(context.directory, path) });
  const hasPublicCertificate = directory.configs.some(({ tlsPeerCert }) => tlsPeerCert !== undefined);
  const own = [
    read('the CA file')(directory.file(fileNames.ca)),
    ...readable([directory.file(newPublic), directory.file(oldPublic), context.env['KIMBERLITE_CA'] ?? ''], read('')),
    ...(options.ca === undefined ? [] : [read('--ca')(options.ca)]),
  ].join('\n');
  return hasPublicCertificate ? andPublicAuthorities(own) : own;
}

const refusalStatuses: Readonly<Record<string, number>> = {
  Unauthenticated: 401,
  PermissionDenied: 403,
  Unavailable: 503,
};

/** The answer to an action, as the admin port would give it. */
function askedOf(answer: Readonly<Record<string, unknown>>): Asked {
  const { ok, code, reason, again } = answer;
  if (ok !== false) return { value: answer };
  // A final refusal without a code means that the node does not know the action, which the admin port reports as 404.
  return { problem: String(reason), status: refusalStatuses[String(code)] ?? (again === false ? 404 : 500) };
}

/** Reads from a cluster's nodes with the addresses, CA and keys in its directory. */
export class DirectoryLogin {
  private readonly clusterId: string;
  private readonly urls: readonly string[];
  private readonly tls: Endpoints['tls'];
  private readonly tokens: () => readonly string[];

  /** @param role The role of the tokens that this login signs for itself. */
  static async open(
    context: LoginContext,
    directory: ClusterDirectory,
    options: LoginOptions,
    role: Role | 'deploy' = 'read',
  ): Promise<DirectoryLogin> {
    const hasTls = directory.configs.some(({ tlsCert }) => tlsCert !== undefined);
    const ca = hasTls ? renewing(() => authoritiesOf(context, directory, options)) : undefined;
    const urls =
      options.endpoints === undefined
        ? directory.configs.map((config) => advertisedUrls(config, config).endpoint)
        : parseEndpoints(options.endpoints, '--endpoints');
    const tokens = renewing(() => [...new Set(tokensOf(context, directory, options, role))]);
    return new DirectoryLogin(directory.clusterId, hasTls ? urls.map(withTls) : urls, ca, tokens);
  }

  private constructor(
    clusterId: string,
    urls: readonly string[],
    ca: (() => string) | undefined,
    tokens: () => readonly string[],
  ) {
    this.clusterId = clusterId;
    this.urls = urls;
    this.tls = ca === undefined ? undefined : { ca };
    this.tokens = tokens;
  }

  /** The endpoints with the token most likely to be accepted, which is renewed for as long as the command runs. */
  get endpoints(): Endpoints {
    const [token] = this.tokens();
    return { urls: this.urls, tls: this.tls, token: token === undefined ? undefined : () => this.tokens()[0] ?? token };
  }

  /** Returns the cluster's status, in which `cluster` is null if no node answered. */
  async status(): Promise<ClusterStatus> {
    const status = await this.withEachToken(
      (token) => clusterStatus(this.urls, { token, tls: this.tls, timeoutMs: statusTimeoutMs }),
      isRefused,
    );
    if (status.cluster === null || status.cluster === this.clusterId) return status;
    const message = `The nodes at ${this.urls.join(', ')} belong to cluster ${status.cluster}, not ${this.clusterId}.`;
    throw fail('WrongCluster', message, 'Check --dir and --endpoints.');
  }

  /**
   * Reads the JSON document `name` from a node's admin port. If `target` is given, first tries to get the document
   * through a client port, which relays the request to that node.
   */
  ask(adminUrl: string, name: string, target?: RelayTarget): Promise<Asked> {
    return this.withEachToken(
      (token) => this.askWith(token, adminUrl, name, target),
      (asked) => 'problem' in asked && asked.status === 401,
    );
  }

  private async askWith(
    token: string | undefined,
    adminUrl: string,
    name: string,
    target?: RelayTarget,
  ): Promise<Asked> {
    const { clusterId: cluster, urls, tls } = this;
    const relayed = target && (await relayAction(target, { cluster, route: `/${name}`, token, ca: tls?.ca?.() }));
    if (relayed?.type === 'answered') return askedOf(relayed.answer);
    const asked = await askDocument(adminUrl, name, {
      urls,
      tls,
      token: token === undefined ? undefined : () => token,
    });
    if (relayed === undefined || 'value' in asked || asked.status !== undefined) return asked;
    const earlier = relayed.type === 'unknown' ? [`no answer on the client port: ${relayed.reason}`] : relayed.problems;
    return { problem: [asked.problem, ...earlier].join('; ') };
  }

  /**
   * Calls `use` with each token in turn, and returns the first result that is not a refusal. If every token is refused,
   * returns the first refusal.
   */
  private async withEachToken<T>(
    use: (token: string | undefined) => Promise<T>,
    isRefusal: (result: T) => boolean,
  ): Promise<T> {
    const [first, ...rest] = this.tokens();
    const result = await use(first);
    for (const token of isRefusal(result) ? rest : []) {
      const next = await use(token);
      if (!isRefusal(next)) return next;
    }
    return result;
  }
}

/** Whether no node answered, and at least one refused the token. */
export const isRefused = ({ cluster, unanswered }: ClusterStatus): boolean =>
  cluster === null && unanswered.some(({ code }) => code === 'Unauthenticated');
