import { defineSchema, defineTable, json } from '../src/index.ts';

export interface Address {
  city: string;
  lines?: string[];
}

export const agents = defineTable('agents', {
  columns: { id: 'int', name: 'text', hired: 'timestamp', bossId: 'int?', favouriteId: 'int?' },
  primaryKey: ['id'],
  references: {
    boss: { columns: ['bossId'], table: 'agents', inverse: 'reports' },
    favourite: { columns: ['favouriteId'], table: 'customers', inverse: 'fans' },
  },
});

export const customers = defineTable('customers', {
  columns: {
    id: 'int',
    email: 'text',
    joined: 'timestamp',
    agentId: 'int?',
    address: json<Address>({ nullable: true }),
    tags: json<string[]>({ default: [] }),
    extra: 'json?',
  },
  primaryKey: ['id'],
  indexes: { customers_by_email: { columns: ['email'], unique: true, ignoreCase: true } },
  references: { agent: { columns: ['agentId'], table: 'agents', onDelete: 'setNull' } },
});

export const orders = defineTable('orders', {
  columns: {
    id: 'int',
    customerId: 'int',
    status: { type: 'text', values: ['open', 'paid'], default: 'open' },
    placed: 'timestamp',
    total: { type: 'decimal', default: 0 },
  },
  primaryKey: ['id'],
  references: { customer: { columns: ['customerId'], table: 'customers' } },
  checks: { recent: { placed: { gte: new Date('2020-01-01T00:00:00Z') } } },
});

export const orderLines = defineTable('order_lines', {
  columns: { id: { type: 'uuid', generated: 'uuid' }, orderId: 'int', quantity: 'int?', shipped: 'timestamp?' },
  primaryKey: ['id'],
  references: { order: { columns: ['orderId'], table: 'orders', onDelete: 'cascade', inverse: 'lines' } },
});

export const shop = defineSchema({ agents, customers, orders, orderLines });
