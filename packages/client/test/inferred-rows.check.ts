// A query compiles where a generic function infers from its result.
import { defineTable, type Tenant } from '../src/index.ts';

const notes = defineTable('notes', { columns: { id: 'int' }, primaryKey: ['id'] });
declare const tenant: Tenant;
declare function first<Row>(read: () => Promise<{ readonly rows: readonly Row[] }>): Row;

first(() => tenant.table(notes).query({ orderBy: [{ column: 'id' }] })).id satisfies number;
first(() => tenant.table(notes).query({ computed: { next: { add: ['id', 1] } } })).next satisfies number;
