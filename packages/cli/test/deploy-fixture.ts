import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { connect, type Database } from '@kimberlite/client';
import { type RunningNode, startNode } from '@kimberlite/node';
import { afterAll, beforeAll, expect } from 'vitest';
import { temporaryDirectory } from '../../../test/support/files.ts';
import { planNodes } from '../../../test/support/nodes.ts';
import { until } from '../../../test/support/wait.ts';
import { DeployPlan, type PlanOptions } from '../src/deploy/deploy-plan.ts';

/** The exports of a module. */
export type Release = {
  readonly tables: readonly object[];
  readonly migration: { readonly steps: readonly object[]; readonly version?: number };
};

const sourceOf = ({ tables, migration }: Release): string => `
import { defineFunctions, defineTable, mutation, z } from 'kimberlite/functions';
export const tables = ${JSON.stringify(tables)}.map(({ name, ...rest }) => defineTable(name, rest));
export const migration = ${JSON.stringify(migration)};
const use = mutation(z.any(), ({ tx }, { table, method, input }) =>
  tx.table(tables.find(({ name }) => name === table))[method](input)?.rows ?? []);
export default defineFunctions({ use }, { edition: '0.6' });`;

export interface Attempt extends Partial<PlanOptions> {
  /** Runs before each command, and before and after the switch. Throwing ends the deploy there. */
  readonly between?: () => Promise<void>;
  readonly report?: (text: string) => void;
}

/** One node in this process, on which reloading the module stands for the switch. */
export class DeployFixture {
  db!: Database;
  tenantId = 0;
  inForce: Release | null = null;
  private node!: RunningNode;
  private path = '';

  constructor() {
    const directory = temporaryDirectory();
    beforeAll(async () => {
      this.path = join(directory.path, 'app.mjs');
      writeFileSync(this.path, sourceOf({ tables: [], migration: { steps: [] } }));
      const [{ config, endpoint }] = await planNodes(directory.path, 1, { functions: this.path });
      this.node = await startNode({ config, journal: { write() {} }, inMemory: true, processMetrics: false });
      this.db = await connect({ endpoints: [endpoint], connectTimeoutMs: 30_000 });
      await until('the newest protocol is in force', async () =>
        (await this.db.status()).replicas.some((row) => row.reachable && row.versionInForce === protocolVersion),
      );
    });
    afterAll(async () => {
      await this.db?.close();
      await this.node?.stop();
      directory.remove();
    });
  }

  /** Deploys to a new tenant. */
  async begin(release: Release): Promise<void> {
    this.tenantId += 1;
    this.inForce = null;
    await this.deploy(release);
  }

  plan(incoming: Release, { between, ...options }: Attempt = {}): Promise<DeployPlan> {
    const { db } = this;
    const exec = async (...call: Parameters<Database['exec']>) => (await between?.(), db.exec(...call));
    const client = between
      ? ({ exec, query: db.query.bind(db), watch: db.watch.bind(db), tenant: db.tenant.bind(db) } as Database)
      : db;
    const defaults = { tenants: [this.tenantId], hasFormerNames: true, isRollback: false, stopsAtConflict: true };
    return DeployPlan.read({ client, incoming, outgoing: this.inForce, ...defaults, ...options });
  }

  async deploy(release: Release, attempt: Attempt = {}): Promise<void> {
    const { report = () => {}, between } = attempt;
    const finish = await (await this.plan(release, attempt)).start(report, async () => {});
    await between?.();
    writeFileSync(this.path, sourceOf(release));
    expect(await this.node.reloadFunctions()).toMatchObject({ problem: null });
    this.inForce = release;
    await between?.();
    await finish();
  }

  /** Calls a method of a table in a handler of the release in force. */
  use(table: string, method: string, input: object): Promise<{ rows?: Record<string, unknown>[]; problem?: string }> {
    return this.db
      .tenant(this.tenantId)
      .functions()
      .use({ table, method, input })
      .then(
        ({ result }) => ({ rows: result }),
        (error) => ({ problem: `${error.code}: ${error.message}` }),
      );
  }
}
