import {
  channel,
  defineFunctions,
  defineTable,
  mutation,
  pageInput,
  paginate,
  query,
  reject,
  z,
} from '@kimberlite/functions';
import { SecureCluster } from '../../support/secure-cluster.ts';

const posts = defineTable('posts', {
  columns: { id: 'int', by: 'text' },
  primaryKey: ['id'],
  indexes: { words: { search: ['by'] } },
});
const open = { public: true };
const none = z.object({});
const list = (more) =>
  query(
    z.object({ page: pageInput }),
    ({ tx, caller }, { page }) =>
      paginate(page, (range) =>
        tx.table(posts).query({ orderBy: [{ column: 'id', direction: 'desc' }], ...more(caller), ...range }),
      ),
    open,
  );
const countOf = (tx) => tx.table(posts).query({ limit: 10_000 }).rows.length;

const room = channel(z.object({ id: z.int() }), { message: z.int(), presence: z.string(), ...open });

const functions = defineFunctions({
  room,
  announce: mutation(z.object({ to: z.int(), id: z.int() }), ({ tx, caller }, { to, id }) => {
    tx.table(posts).insert({ id, by: caller.id });
    tx.channel(room, { id: to }).publish(id);
  }),
  add: mutation(z.int(), ({ tx, caller }, id) =>
    id < 0 ? reject('Negative') : void tx.table(posts).insert({ id, by: caller.id }),
  ),
  nothing: mutation(none, () => {}),
  count: query(none, ({ tx }) => countOf(tx), open),
  me: query(z.unknown(), ({ tx, caller }) => ({ id: caller.id, count: countOf(tx) }), open),
  echo: query(z.unknown(), (_, input) => input ?? reject('Empty'), open),
  members: query(none, () => 'members'),
  hidden: query(none, () => 'hidden', { role: 'internal' }),
  feed: list(() => ({})),
  found: list(() => ({ orderBy: undefined, search: { index: 'words', text: 'admin' } })),
  authors: list(() => ({ select: ['by'] })),
  others: list(({ id }) => ({ where: { by: { ne: id } } })),
  restless: list(() => ({ where: { by: { ne: String(Math.random()) } } })),
});

export const range = (from, count, step = 1) => Array.from({ length: count }, (_, at) => from + at * step);

/** One secure node with a message board. Each `tenant` is new, and has posts with these ids. */
export async function startBoard(settings = {}) {
  const cluster = await SecureCluster.format(1);
  cluster.functions = functions;
  await cluster.restart(0, { publicTenants: ['all'], ...settings });
  await cluster.settled();
  const db = await cluster.connect();
  let tenants = 0;
  async function tenant(ids = []) {
    const tenantId = ++tenants;
    await db.createTenant({ tenantId, name: `board ${tenantId}` });
    await db.tenant(tenantId).migrate([posts]);
    const table = db.tenant(tenantId).table(posts);
    const insert = (ids) => table.insertMany(ids.map((id) => ({ id, by: 'admin' })));
    if (ids.length > 0) await insert(ids);
    const token = (subject, more) => cluster.token({ role: 'call', tenantId, subject, ...more });
    return { table, insert, token, options: { endpoints: cluster.endpoints(), tls: { ca: cluster.ca }, tenantId } };
  }
  return { cluster, tenant };
}
