import { expect } from 'vitest';
import type { Scenario } from './scenario.ts';

const app = { 'app.ts': '<<guides/functions.md#code0>>' };
const counter = { 'counter.ts': '<<guides/state-machines.md#code0>> <<guides/state-machines.md#code2>>' };
const stocked = `import { tables } from './app.js';
  const [db, tenant] = await open();
  await tenant.migrate(tables);
  await tenant.table('stock').insert({ sku: 'tea', count: 1 });`;
const orders = [{ id: 1, sku: 'tea', customer: expect.any(String) }];
const functions = `import { defineFunctions, mutation, query, reject, z } from 'kimberlite/functions';`;
const shop = { 'shop.ts': '<<examples/shop/shop.ts>>', 'setup.ts': '<<examples/shop/setup.ts>>' };
const customer = `import { connectFunctions } from 'kimberlite/functions-client';
  const [token, render] = [undefined, show];
  <<README.md#code1>>`;

const rolesAndTimers = (protocol: number, definitions: string): Scenario => ({
  name: 'roles and timers of functions',
  protocols: [protocol],
  files: {
    'app.ts': `${functions} const [input, handler] = [z.object({}), () => {}];
        export default defineFunctions({ report: mutation(input, handler), ${definitions} });`,
  },
  module: ['functions', 'app.ts'],
  main: `const [db, tenant] = await open();
      const [tx, id] = [tenant, 1];
      await <<guides/functions.md#code5>>
      await assert.rejects(tenant.functions().expire({}));
      show((await tenant.functions().restock({})).ok, (await tenant.table('$timers').query()).rows.length);`,
  prints: [[true, 2]],
});

export const moduleScenarios: readonly Scenario[] = [
  {
    name: 'a state machine',
    protocols: [2, 3, 4],
    files: counter,
    module: ['machine', 'counter.ts'],
    main: `console.log = (value) => {
        show(value);
        setInterval(() => client.call('add', { by: 0 }), 20);
      };
      <<guides/state-machines.md#code1>>`,
    prints: [[2], [2]],
  },
  {
    name: 'the auction',
    protocols: [2, 3, 4],
    files: { 'auction.ts': '<<examples/auction/auction.ts>>' },
    module: ['machine', 'auction.ts'],
    main: `import { connectMachine } from 'kimberlite/machine-client';
      const client = await connectMachine({ machine: 'auction', endpoints });
      await client.call('open', { lot: 'vase', seconds: 3600 });
      await client.call('bid', { lot: 'vase', cents: 5 });
      show((await client.call('bid', { lot: 'vase', cents: 4 })).error, (await client.query('lots')).value);`,
    prints: [[{ code: 'TooLow', cents: 5 }, [expect.objectContaining({ name: 'vase', isOpen: true, cents: 5 })]]],
  },
  {
    name: 'functions',
    protocols: [3, 4],
    files: app,
    module: ['functions', 'app.ts'],
    main: `${stocked} const render = show; <<guides/functions.md#code1>>`,
    prints: [[1], [orders], [orders]],
  },
  {
    name: 'functions in a component',
    protocols: [3],
    files: app,
    module: ['functions', 'app.ts'],
    main: `${stocked} const token = undefined; <<guides/functions.md#code4>>
      await api.order({ sku: 'tea' });
      mount(() => { <<guides/functions.md#code3>> return value ?? status; });`,
    prints: [['loading'], [orders]],
  },
  rolesAndTimers(3, '<<guides/functions.md#code2>>'),
  rolesAndTimers(4, `expire: mutation(input, handler, { role: 'timer' }), <<guides/functions.md#code3>>`),
  {
    name: "the fields of a function's input",
    protocols: [4],
    files: app,
    module: ['functions', 'app.ts'],
    main: `${stocked} const [token, form, showProblem] = [undefined, { sku: 1 }, show];
      <<guides/functions.md#code4>> <<guides/functions.md#code2>>`,
    prints: [['sku', expect.any(String)]],
  },
  {
    name: 'the shop',
    protocols: [3, 4],
    files: shop,
    module: ['functions', 'shop.ts'],
    main: `import './setup.js'; ${customer}`,
    prints: [[[{ id: 1, state: 'open', name: 'Green tea' }]]],
  },
  {
    name: 'a test of tables',
    protocols: [2],
    cluster: 'none',
    main: '<<guides/testing.md#code0>>',
    prints: [],
  },
  {
    name: 'tests of tables, functions and a machine',
    protocols: [3, 4],
    cluster: 'none',
    files: { ...app, ...counter },
    main: '<<guides/testing.md#code0>> <<guides/testing.md#code1>> <<guides/testing.md#code2>>',
    prints: [],
  },
];
