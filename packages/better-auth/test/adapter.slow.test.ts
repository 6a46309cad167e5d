// Runs every suite that better-auth publishes for adapters, against a real node.
import * as suites from '@better-auth/test-utils/adapter';
import { startDatabase } from '@kimberlite/testing';
import { createAdapter } from '../src/adapter.ts';
import { storeFunctions } from '../src/store.ts';
import { tablesOf } from '../src/tables.ts';

const tables = {};
const { authRead, authWrite } = storeFunctions(tables);
// The suites call the adapter from outside a route.
const db = await startDatabase({
  functions: { authRead: { ...authRead, role: 'admin' }, authWrite: { ...authWrite, role: 'admin' } },
});
let tenantId = 0;

const { execute } = await suites.testAdapter({
  adapter: () => createAdapter((name, input) => db.tenant(tenantId).functions()[name](input)),
  async runMigrations(options) {
    const wanted = tablesOf(options);
    Object.assign(tables, wanted);
    await db.createTenant({ tenantId: ++tenantId, name: `t${tenantId}` });
    await db.tenant(tenantId).migrate(wanted);
  },
  tests: [
    suites.normalTestSuite(),
    suites.transactionsTestSuite(),
    suites.authFlowTestSuite(),
    suites.caseInsensitiveTestSuite(),
    suites.joinsTestSuite(),
    suites.numberIdTestSuite(),
    suites.uuidTestSuite(),
  ],
  onFinish: () => db.close(),
});
execute();
