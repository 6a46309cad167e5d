import { writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createToken, generateSigningKey } from '@kimberlite/auth';
import { protocolVersion } from '@kimberlite/base';
import { clusterStatus, connect } from '@kimberlite/client';
import { startNode } from '@kimberlite/node';
import { createAuthority, issueCertificate } from '@kimberlite/auth/certificates';
import { temporaryDirectory } from './files.ts';
import { formatSmall, planNode, randomId } from './nodes.ts';
import { freeBasePort } from './ports.ts';
import { RawClient } from './raw-client.ts';
import { until } from './wait.ts';

/** Real nodes in this process, with their own CA and signing key. */
export class SecureCluster {
  id = randomId();
  directory = temporaryDirectory();
  signingKey = generateSigningKey();
  /** The scheme of raw connections and admin requests. */
  scheme = 'wss';
  /** Set it before a node starts. */
  functions = undefined;
  nodes = [];
  clients = [];
  /** Every node's log lines. */
  log = [];

  static async format(count, geometry) {
    const cluster = new SecureCluster();
    cluster.replicas = Array.from({ length: count }, (_, replica) => replica);
    cluster.basePort = await freeBasePort(count);
    cluster.authority = await createAuthority({ name: 'test' });
    cluster.ca = cluster.authority.cert;
    cluster.write('ca.pem', cluster.ca);
    cluster.write('auth-keys.pem', cluster.signingKey.publicKey);
    for (const replica of cluster.replicas) {
      cluster.install(replica, await cluster.issue());
      await formatSmall(cluster.config(replica, null), geometry);
    }
    return cluster;
  }

  static async start(count, settings = {}, geometry) {
    const cluster = await SecureCluster.format(count, geometry);
    for (const replica of cluster.replicas) await cluster.restart(replica, settings);
    await cluster.settled();
    return cluster;
  }

  path = (name) => join(this.directory.path, name);
  write = (name, content) => writeFileSync(this.path(name), content);
  endpoint = (replica = 0, scheme = this.scheme) => `${scheme}://127.0.0.1:${this.basePort + replica}`;
  endpoints = (scheme = 'wss') => this.replicas.map((replica) => this.endpoint(replica, scheme));
  token = (options = {}) =>
    createToken({ key: this.signingKey.privateKey, role: 'admin', tenantId: 'all', ...options });
  issue = (options = {}) =>
    issueCertificate({ authority: this.authority, cluster: this.id, hosts: ['127.0.0.1'], ...options });

  install(replica, { cert, key }) {
    this.write(`node-${replica}.pem`, cert);
    this.write(`node-${replica}-key.pem`, key);
  }

  /** `settings` null: neither TLS nor tokens. */
  config(replica, settings = {}) {
    const layout = {
      clusterId: this.id,
      directory: this.directory.path,
      basePort: this.basePort,
      count: this.replicas.length,
    };
    return planNode(layout, replica, {
      dataDir: this.path(`data-${replica}`),
      ...(settings && {
        tlsCert: this.path(`node-${replica}.pem`),
        tlsKey: this.path(`node-${replica}-key.pem`),
        tlsCa: this.path('ca.pem'),
        authKeys: this.path('auth-keys.pem'),
        ...settings,
      }),
    }).config;
  }

  async restart(replica, settings = {}) {
    await this.nodes[replica]?.stop();
    const journal = { write: (level, message, fields) => this.log.push({ ...fields, replica, level, line: message }) };
    this.nodes[replica] = await startNode({
      config: this.config(replica, settings),
      journal,
      functions: this.functions,
    });
    await this.nodes[replica].opened;
  }

  status = async (scheme = 'wss') =>
    clusterStatus(this.endpoints(scheme), scheme === 'wss' ? { token: await this.token(), tls: { ca: this.ca } } : {});

  /** Waits until every replica is caught up, reaches all others and runs the newest protocol. */
  settled(scheme = 'wss') {
    const isSettled = ({ versionInForce, health }) =>
      versionInForce === protocolVersion && health?.isCaughtUp && health.contacts.length === this.replicas.length - 1;
    return until('the cluster is settled', async () => (await this.status(scheme)).replicas.every(isSettled));
  }

  async connect(options = {}) {
    const db = await connect({
      endpoints: this.endpoints(),
      tls: { ca: this.ca },
      token: await this.token(),
      ...options,
    });
    this.clients.push(db);
    return db;
  }

  async open(replica = 0) {
    const raw = await RawClient.open(this.endpoint(replica), {}, { ca: this.ca });
    this.clients.push(raw);
    return raw;
  }

  /** A connection that has sent its hello, and `more` in the same frame. */
  async hello(token, { client = randomId(), replica = 0, more = [] } = {}) {
    const raw = await this.open(replica);
    raw.send([{ type: 'hello', protocolVersion, client, cluster: null, ...(token && { token }) }, ...more]);
    return raw;
  }

  http(method, path, token, replica = 0) {
    const headers = { 'x-kimberlite-action': this.id, ...(token && { authorization: `Bearer ${token}` }) };
    const target = { host: '127.0.0.1', port: this.basePort + 20 + replica, ca: this.ca, agent: false };
    return new Promise((resolve, reject) => {
      const answered = async (response) => resolve({ status: response.statusCode, body: await text(response) });
      (this.scheme === 'wss' ? https : http)
        .request({ ...target, method, path, headers }, answered)
        .on('error', reject)
        .end();
    });
  }

  async close() {
    await Promise.all(this.clients.map((client) => client.close()));
    await Promise.all(this.nodes.map((node) => node.stop()));
    this.directory.remove();
  }
}

export async function createNotes(db, tenantId, quotas = {}) {
  await db.createTenant({ tenantId, name: `tenant ${tenantId}`, ...quotas });
  await db.tenant(tenantId).createTable('notes', { columns: { id: 'int', text: 'text?' }, primaryKey: ['id'] });
  return db.tenant(tenantId).table('notes');
}
