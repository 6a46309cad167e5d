import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type CertificatePair, createAuthority, issueCertificate } from '@kimberlite/auth/certificates';
import { expect } from 'vitest';
import { bin, startCli } from '../../support/cli.ts';
import { directoryForTest, repository } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';
import { startProcess, type TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';

const app = `
import { defineAuth } from 'kimberlite/better-auth';
import { defineFunctions, query, z } from 'kimberlite/functions';
const auth = defineAuth({
  emailAndPassword: { enabled: true },
  rateLimit: { enabled: false },
  advanced: { database: { generateId: 'serial' } },
});
export const tables = { ...auth.tables };
export default defineFunctions({
  ...auth.functions,
  me: query(z.object({}), ({ tx, caller }) => tx.table(auth.tables.user).get({ id: Number(caller.id) })?.name ?? null),
});`;

export interface User {
  readonly name: string;
  readonly cookie: string;
  readonly token: string;
}

/**
 * A cluster from `init --deploys` with a public certificate, and an application with sign-in. Each node is a process in
 * a directory of its own. Processes trust the public CA by default, and the test's requests trust nothing else.
 */
export class PublicCluster {
  /** The operator's directory from `init` or `restore`. */
  directory = 'cluster';
  readonly replicas: readonly number[] = [0, 1, 2];
  private readonly root = directoryForTest();
  private readonly nodes: TestProcess[] = [];
  private readonly basePort: number;
  private readonly authority: CertificatePair;

  static async start(fleet?: PublicCluster): Promise<PublicCluster> {
    const authority = fleet?.authority ?? (await createAuthority({ name: 'public' }));
    const cluster = new PublicCluster(await freeBasePort(), authority);
    const { path, hosts, basePort, replicas } = cluster;
    await cluster.shell(
      `kimberlite init --hosts ${hosts} --base-port ${basePort} --deploys --out cluster ${fleet ? `--fleet ${fleet.path('cluster')}` : ''}`,
    );
    const { cert, key } = await issueCertificate({
      authority,
      cluster: '0'.repeat(32),
      hosts: ['127.0.0.1', 'localhost'],
    });
    writeFileSync(path('cluster/fullchain.pem'), cert);
    writeFileSync(path('cluster/privkey.pem'), key);
    for (const n of replicas) {
      const file = path(`cluster/node-${n}.yaml`);
      const config = readFileSync(file, 'utf8').replace(/^tls(Cert|Key):/gm, 'tlsPeer$1:');
      writeFileSync(file, `${config}tlsCert: fullchain.pem\ntlsKey: privkey.pem\nfailureTimeoutMs: 3000\n`);
    }
    cluster.install();
    await Promise.all(replicas.map((n) => cluster.onHost(n, `kimberlite format --config node-${n}.yaml`)));
    await cluster.start();
    return cluster;
  }

  private constructor(basePort: number, authority: CertificatePair) {
    this.basePort = basePort;
    this.authority = authority;
    for (const name of ['site', 'node_modules']) mkdirSync(this.path(name));
    const files = { 'public-ca.pem': authority.cert, 'app.mjs': app, 'site/index.html': 'home', 'package.json': '{}' };
    for (const [name, contents] of Object.entries(files)) writeFileSync(this.path(name), contents);
    symlinkSync(repository, this.path('node_modules/kimberlite'));
    symlinkSync(join(repository, 'node_modules/better-auth'), this.path('node_modules/better-auth'));
  }

  path = (...names: string[]): string => join(this.root, ...names);

  get hosts(): string {
    return this.replicas.map(() => '127.0.0.1').join();
  }

  get endpoints(): string {
    return this.replicas.map((n) => `wss://127.0.0.1:${this.basePort + n}`).join();
  }

  private get hostEnv() {
    return { NODE_EXTRA_CA_CERTS: this.path('public-ca.pem') };
  }

  get env() {
    return {
      ...this.hostEnv,
      KIMBERLITE_ENDPOINTS: this.endpoints,
      KIMBERLITE_TOKEN_FILE: this.path(this.directory, 'admin.token'),
    };
  }

  /** Runs a script that must succeed, and returns its output. */
  async shell(script: string, cwd = '', env: NodeJS.ProcessEnv = this.env): Promise<string> {
    const command = `kimberlite() { "${process.execPath}" "${bin}" "$@"; }\n${script}`;
    const ran = startProcess('sh', ['-ec', command], { cwd: this.path(cwd), env });
    expect((await ran.ended).code, `${script}\n${ran.out}\n${ran.err}`).toBe(0);
    return ran.out;
  }

  onHost = (n: number, script: string) => this.shell(script, `host-${n}`, this.hostEnv);
  deploy = () => this.shell(`kimberlite deploy app.mjs --site site --cluster ${this.directory}`, '', this.hostEnv);

  /** Copies files to the hosts. N in a name stands for the replica. */
  copy(names: string, replicas = this.replicas): void {
    for (const n of replicas) {
      mkdirSync(this.path(`host-${n}`), { recursive: true });
      for (const name of names.replaceAll('N', String(n)).split(' '))
        copyFileSync(this.path(this.directory, name), this.path(`host-${n}`, name));
    }
  }

  install(replicas = this.replicas): void {
    this.copy(
      'node-N.yaml node-N.pem node-N-key.pem ca.pem auth-keys.pem signing-key.pem fullchain.pem privkey.pem',
      replicas,
    );
  }

  async start(replicas = this.replicas): Promise<void> {
    for (const n of replicas)
      this.nodes[n] = startCli(['start', '--config', `node-${n}.yaml`], {
        cwd: this.path(`host-${n}`),
        env: this.hostEnv,
      });
    for (const n of replicas) {
      await until(`node ${n} is ready`, async () => {
        expect(this.nodes[n].child.exitCode, this.logOf(n)).toBeNull();
        return (await this.send(20 + n, '/readyz').catch(() => null))?.status === 200;
      });
    }
  }

  stop = (replicas = this.replicas) => Promise.all(replicas.map((n) => this.nodes[n].kill('SIGTERM')));
  logOf = (n: number): string => this.nodes[n].out + this.nodes[n].err;

  /** `port` counts from the base port. A body makes it a POST. */
  send(
    port: number,
    path: string,
    more = {},
    body?: object,
  ): Promise<{ status?: number; cookie?: string; text: string }> {
    const origin = `https://127.0.0.1:${this.basePort + port}`;
    const headers = { 'content-type': 'application/json', ...(body && path.startsWith('/api') && { origin }), ...more };
    const options = { method: body ? 'POST' : 'GET', headers, ca: this.authority.cert, agent: false };
    return new Promise((resolve, reject) => {
      request(origin + path, options, async (response) => {
        const cookie = response.headers['set-cookie']?.map((each) => each.split(';')[0]).join('; ');
        resolve({ status: response.statusCode, cookie, text: await text(response) });
      })
        .on('error', reject)
        .end(JSON.stringify(body));
    });
  }

  async tokenOf(cookie: string, n = 0): Promise<string> {
    const answer = await this.send(n, '/api/auth/kimberlite-token', { cookie });
    expect(answer.status, answer.text).toBe(200);
    return JSON.parse(answer.text);
  }

  /** The name of the token's user, or the status of the refusal. */
  async nameOf(token: string, n = 0): Promise<unknown> {
    const answer = await this.send(n, '/v1/call/me', { authorization: `Bearer ${token}` }, {});
    return answer.status === 200 ? JSON.parse(answer.text).result : answer.status;
  }

  async signUp(name: string): Promise<User> {
    const answer = await this.send(
      0,
      '/api/auth/sign-up/email',
      {},
      { name, email: `${name}@example.com`, password: 'correct horse' },
    );
    expect(answer.status, answer.text).toBe(200);
    return { name, cookie: answer.cookie, token: await this.tokenOf(answer.cookie) };
  }

  signOut = ({ cookie }: User) => this.send(0, '/api/auth/sign-out', { cookie }, {});

  async expectServes({ name, cookie }: User, n = 0): Promise<void> {
    expect((await this.send(n, '/')).text).toBe('home');
    expect(await this.nameOf(await this.tokenOf(cookie, n), n)).toBe(name);
  }

  async expectRefuses({ cookie, token }: User): Promise<void> {
    expect(await this.nameOf(token)).toBe(401);
    expect((await this.send(0, '/api/auth/get-session', { cookie })).text).toBe('null');
    expect(await this.tokenOf(cookie)).toBeNull();
  }
}
