import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { generateSigningKey } from '@kimberlite/auth';
import type { ProcessCluster } from '@kimberlite/drill';
import { expect } from 'vitest';
import { type CliOptions, cli } from '../../support/cli.ts';
import { until } from '../../support/wait.ts';
import type { Build } from './build.ts';
import { duesFunctions, duesTable } from './dues.ts';
import type { Release } from './releases.ts';

// An application with what protocol version 5 added: it is deployed with its site, has accounts, and revokes their
// tokens. From version 6 it names the edition 0.6, and has the functions of `dues.ts`. Its behaviour is part of the
// fixtures: do not change it.

/** A name with a content hash, so that the file outlives its release in the edition too. */
const assetOf = (revision: number): string => `assets/page${revision}-B3xK_9aZ.js`;

const filesOf = (revision: number, hasEdition: boolean): Record<string, string> => ({
  'package.json': '{"type":"module"}',
  'node_modules/label/index.js': "export default 'code ';",
  'web/dist/index.html': `page ${revision}`,
  [`web/dist/${revision}.js`]: `script ${revision}`,
  ...(hasEdition && { [`web/dist/${assetOf(revision)}`]: `script ${revision}` }),
  'server/app.ts': `
    import { defineAuth } from 'kimberlite/better-auth';
    import { defineCrons, defineFunctions, defineTable, mutation, query, reject, route, z } from 'kimberlite/functions';
    import label from 'label';
    const auth = defineAuth({ emailAndPassword: { enabled: true }, rateLimit: { enabled: false } });
    export const tables = ${hasEdition ? `{ ...auth.tables, dues: ${duesTable} }` : 'auth.tables'};
    const app = defineFunctions({
      ...auth.functions,
      name: query(z.object({}), ({ tx, caller }) => tx.table(tables.user).get({ id: caller.id }).name),
      leave: mutation(z.object({}), ({ tx, caller }) => tx.revokeTokens({ subject: caller.id })),
      sweep: mutation(z.object({}), () => {}, { role: 'timer' }),
      revision: route('GET /revision', () => new Response(label + ${revision}), { public: true }),
      ${hasEdition ? duesFunctions : ''}
    }${hasEdition ? ", { edition: '0.6' }" : ''});
    export default app;
    export const crons = defineCrons(app, { sweep${revision}: { cron: '0 0 29 2 *', mutation: 'sweep', input: {} } });`,
});

/** What a browser holds after a sign-in. */
export interface Login {
  readonly cookie: string;
  readonly token: string;
}

/** A user who is signed in, one who has signed out, and one whose tokens a mutation has revoked. */
export type Members = Readonly<Record<'active' | 'signedOut' | 'revoked', Login>>;

/**
 * Installs `build` as a package, writes a signing key, and returns the nodes' settings. They also accept the tokens
 * of a recording, and sign with its private key if it has one.
 */
export function clubSettings(
  build: Build,
  directory: string,
  recorded: { publicKey?: string; privateKey?: string } = {},
) {
  const generated = generateSigningKey();
  const privateKey = recorded.privateKey ?? generated.privateKey;
  const [authSigningKey, authKeys] = [join(directory, 'signing-key.pem'), join(directory, 'auth-keys.pem')];
  // A release finds its external packages above the data directory.
  mkdirSync(join(directory, 'node_modules'), { recursive: true });
  symlinkSync(build.root, join(directory, 'node_modules/kimberlite'));
  writeFileSync(authSigningKey, privateKey, { mode: 0o600 });
  writeFileSync(authKeys, generated.publicKey + (recorded.publicKey ?? ''));
  return { authSigningKey, authKeys, deploys: 'allow', publicTenants: [1] };
}

/** Acts as the operator and the users of the application, on nodes with the `clubSettings` of `directory`. */
export class Club {
  readonly cluster: ProcessCluster;
  readonly directory: string;
  readonly env: Record<string, string>;
  readonly hasEdition: boolean;

  constructor({ protocol }: Release, cluster: ProcessCluster, directory: string, env: Record<string, string> = {}) {
    this.hasEdition = protocol >= 6;
    this.cluster = cluster;
    this.directory = directory;
    this.env = env;
  }

  async cli({ bin }: Build, args: readonly string[], options: CliOptions = {}): Promise<string> {
    const { code, out, err } = await cli(args, { bin, cwd: this.directory, env: this.env, ...options });
    expect(code, out + err).toBe(0);
    return out;
  }

  /**
   * Gives the cluster's `flags` and `access` a token. A `secure` cluster has one already, but its certificates would
   * need the real clock.
   */
  async createOperator(build: Build): Promise<void> {
    const grant = ['--role', 'admin', '--deploy', '--subject', 'operator', '--ttl', '30d'];
    const token = (await this.cli(build, ['token', 'create', '--key', 'signing-key.pem', ...grant])).trim();
    const file = join(this.directory, 'operator.token');
    writeFileSync(file, token);
    const flags = [...this.cluster.flags, '--token-file', file];
    Object.defineProperties(this.cluster, { flags: { value: flags }, access: { value: { token: () => token } } });
  }

  /** Deploys from a project in which `build` is installed. */
  async deploy(build: Build, revision: number, ...flags: string[]): Promise<void> {
    const project = join(this.directory, `revision-${revision}`);
    for (const [name, text] of Object.entries(filesOf(revision, this.hasEdition))) {
      mkdirSync(dirname(join(project, name)), { recursive: true });
      writeFileSync(join(project, name), text);
    }
    symlinkSync(build.root, join(project, 'node_modules/kimberlite'));
    await this.cli(build, ['deploy', ...this.cluster.flags, ...flags], { cwd: project });
  }

  /** Sends a POST if there is a body, and otherwise a GET. */
  request(path: string, headers: Record<string, string> = {}, body?: object, replica = 0): Promise<Response> {
    const origin = `http://127.0.0.1:${this.cluster.member(replica).client}`;
    const post = body && { method: 'POST', body: JSON.stringify(body) };
    return fetch(origin + path, { ...post, headers: { origin, 'content-type': 'application/json', ...headers } });
  }

  async enter(how: 'sign-up' | 'sign-in', name: string): Promise<Login> {
    const account = { name, email: `${name}@example.com`, password: 'correct horse' };
    const response = await this.request(`/api/auth/${how}/email`, {}, account);
    expect(response.status, await response.text()).toBe(200);
    const cookie = String(response.headers.getSetCookie()[0]?.split(';')[0]);
    return { cookie, token: String(await this.tokenOf(cookie)) };
  }

  /** Signs up three users, whose names start with `group`. */
  async enrol(group: string): Promise<Members> {
    const active = await this.enter('sign-up', `${group}-active`);
    const signedOut = await this.enter('sign-up', `${group}-signed-out`);
    const revoked = await this.enter('sign-up', `${group}-revoked`);
    await this.request('/api/auth/sign-out', { cookie: signedOut.cookie }, {});
    await this.call('leave', revoked.token);
    return { active, signedOut, revoked };
  }

  /** The active user's token, cookie and password work, and what has ended stays ended. */
  async expectMembers(group: string, { active, signedOut, revoked }: Members): Promise<void> {
    const name = `${group}-active`;
    for (const token of [active.token, await this.tokenOf(active.cookie), (await this.enter('sign-in', name)).token])
      expect(await (await this.call('name', token)).json()).toMatchObject({ result: name });
    expect(await this.tokenOf(signedOut.cookie)).toBeNull();
    for (const { replica } of this.cluster.members)
      for (const { token } of [signedOut, revoked])
        expect(await (await this.call('name', token, replica)).text()).toMatch(/"code":"Unauthenticated".*revoked/);
  }

  /** Waits until every node serves the code and the page of a revision, and still the script of the first. */
  async expectRevision(revision: number): Promise<void> {
    for (const { replica } of this.cluster.members) {
      const textOf = async (path: string) => (await this.request(path, {}, undefined, replica)).text();
      await until(
        `node ${replica} serves revision ${revision}`,
        async () => (await textOf('/revision').catch(String)) === `code ${revision}`,
        120_000,
      );
      const script = await textOf(this.hasEdition ? `/${assetOf(1)}` : '/1.js');
      expect([await textOf('/'), script]).toEqual([`page ${revision}`, 'script 1']);
    }
  }

  /** The operator has withdrawn the files of revision 0, and the edition the unhashed file of revision 1. */
  async expectWithdrawn(): Promise<void> {
    for (const path of [`/${assetOf(0)}`, '/1.js']) expect((await this.request(path)).status, path).toBe(404);
  }

  private async tokenOf(cookie: string): Promise<unknown> {
    return (await this.request('/api/auth/kimberlite-token', { cookie })).json();
  }

  private call(name: string, token: unknown, replica = 0): Promise<Response> {
    return this.request(`/v1/call/${name}`, { authorization: `Bearer ${token}` }, {}, replica);
  }
}

/** The fixtures are recorded at this time. It is long past, so a test that used the real clock would fail at once. */
export const clubRecordedAtMs = Date.UTC(2025, 0, 1);
