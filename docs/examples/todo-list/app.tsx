import { connect, defineTable, type RowOf } from 'kimberlite/client';
import { memo, StrictMode, useSyncExternalStore } from 'react';
import { createRoot } from 'react-dom/client';

const Todos = defineTable('todos', {
  columns: {
    id: { type: 'int', generated: 'id' },
    title: 'text',
    done: { type: 'bool', default: false },
    createdAt: { type: 'timestamp', generated: 'now' },
  },
  primaryKey: ['id'],
});

const db = await connect({ endpoints: ['ws://127.0.0.1:7001'] });
// In production, a backend does these two steps and gives the page a token for this table.
await db.createTenant({ tenantId: 103, name: 'todo-list' }, { ifNotExists: true });
await db.tenant(103).migrate([Todos]);

const todos = db.tenant(103).table(Todos);
const newest = todos.live({ orderBy: [{ column: 'id', direction: 'desc' }], limit: 100 });

const report = (error: Error) => alert(error.message);

async function add(form: FormData) {
  await todos.insert({ title: String(form.get('title')) }).catch(report);
}

// An unchanged row is the same object in every result, so `memo` renders only the rows that changed.
const Todo = memo(({ todo: { id, title, done, createdAt } }: { todo: RowOf<typeof Todos> }) => (
  <li>
    <label>
      <input type="checkbox" checked={done} onChange={() => todos.update({ id }, { done: !done }).catch(report)} />
      <span>{title}</span>
    </label>
    <time>{createdAt.toLocaleTimeString()}</time>
    <button type="button" aria-label={`Delete ${title}`} onClick={() => todos.delete({ id }).catch(report)}>
      ×
    </button>
  </li>
));

function App() {
  const { status, rows, error } = useSyncExternalStore(newest.subscribe, newest.getSnapshot);
  if (status === 'loading') return <p>Loading…</p>;
  if (status === 'failed') return <p role="alert">{error.message}</p>;
  return (
    <>
      <form action={add}>
        <input name="title" aria-label="New todo" placeholder="What needs doing?" autoComplete="off" required />
        <button type="submit">Add</button>
      </form>
      <ul>
        {rows.map((todo) => (
          <Todo key={todo.id} todo={todo} />
        ))}
      </ul>
    </>
  );
}

createRoot(document.body.appendChild(document.createElement('main'))).render(
  <StrictMode>
    <App />
  </StrictMode>,
);
