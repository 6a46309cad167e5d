// The application of tenants.mjs: a small task tracker.
import { defineFunctions, mutation, query, z } from '@kimberlite/functions';

export const counts = { users: 5, projects: 5, tasks: 20, comments: 20 };
const text = 'A comment of a usual length. '.repeat(5);

const tables = {
  users: {
    columns: { id: 'int', email: 'text', name: 'text' },
    rowOf: (id) => ({ id, email: `${id}@example.com`, name: `User ${id}` }),
  },
  projects: { columns: { id: 'int', name: 'text' }, rowOf: (id) => ({ id, name: `Project ${id}` }) },
  tasks: {
    columns: { id: 'int', projectId: 'int', assignee: 'int', title: 'text', comments: 'int', changedAt: 'timestamp?' },
    references: { project: { columns: ['projectId'], table: 'projects' } },
    rowOf: (id) => ({
      id,
      projectId: id % counts.projects,
      assignee: id % counts.users,
      title: `Task ${id}`,
      comments: 1,
    }),
  },
  comments: {
    columns: { id: { type: 'int', generated: 'id' }, taskId: 'int', author: 'text', text: 'text' },
    references: { task: { columns: ['taskId'], table: 'tasks', onDelete: 'cascade' } },
    rowOf: (taskId) => ({ taskId, author: 'user 0', text }),
  },
};

/** A client's calls commit in order, so none waits for the one before. */
export function createTenant(db, tenantId) {
  const tenant = db.tenant(tenantId);
  const entries = Object.entries(tables);
  const index = (table, column, unique) =>
    db.exec({ type: 'CreateIndex', tenantId, table, index: `by_${column}`, columns: [column], unique });
  return Promise.all([
    db.createTenant({ tenantId, name: `tenant ${tenantId}` }),
    ...entries.map(([name, { columns, references }]) =>
      tenant.createTable(name, { columns, references, primaryKey: ['id'] }),
    ),
    index('users', 'email', true),
    index('tasks', 'assignee', false),
    ...entries.map(([name, { rowOf }]) =>
      tenant.table(name).insertMany(Array.from({ length: counts[name] }, (_, i) => rowOf(i))),
    ),
    tenant.schedule('reminder', { afterMs: 86_400_000 }, 'comment', { taskId: 0 }),
  ]);
}

export default defineFunctions({
  comment: mutation(z.object({ taskId: z.int() }), ({ tx, caller, now }, { taskId }) => {
    const tasks = tx.table('tasks');
    tasks.update({ id: taskId }, { comments: tasks.get({ id: taskId }).comments + 1, changedAt: now });
    tx.table('comments').insert({ taskId, author: caller.id, text });
  }),
  board: query(z.object({ projectId: z.int() }), ({ tx }, where) => tx.table('tasks').query({ where }).rows),
});
