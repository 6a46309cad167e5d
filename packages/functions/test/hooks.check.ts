// Only compiled: the types of the hooks follow from the module.
import { preload } from '@kimberlite/client/functions';
import { createHooks, skip } from '@kimberlite/client/react';
import {
  action,
  route,
  defineFunctions,
  defineTable,
  mutation,
  pageInput,
  paginate,
  query,
  reject,
  z,
} from '../src/index.ts';

const posts = defineTable('posts', { columns: { id: 'int', tag: 'text' }, primaryKey: ['id'] });
const app = defineFunctions({
  count: query(z.object({}), () => Math.random()),
  post: query(z.object({ id: z.int() }), ({ tx }, key) => tx.table(posts).get(key) ?? reject('Gone')),
  feed: query(z.object({ tag: z.string(), page: pageInput }), ({ tx }, { tag, page }) =>
    paginate(page, (range) => tx.table(posts).query({ where: { tag }, ...range })),
  ),
  signIn: action(z.string(), async (_, name) => name.length),
  add: mutation(z.object({ id: z.int() }), (_, { id }) => (id < 0 ? reject('Negative') : id)),
});
const { useQuery, useList, useMutation, useAction, useClient } = createHooks<typeof app>();

useQuery('count').value satisfies number | undefined;
useQuery('post', skip).value?.tag satisfies string | undefined;
useList('feed', { tag: 'a' }).rows satisfies readonly { id: number }[];
// @ts-expect-error The input is required.
useQuery('post');
// @ts-expect-error It is a mutation.
useQuery('add', { id: 1 });
// @ts-expect-error It has no pages.
useList('count', {});

const added = await useMutation('add', {
  optimistic: (local, { id }) => {
    local.update('count', (count) => count + 1);
    local.updateList('feed', (rows, { tag }) => [{ id, tag }, ...rows]);
    // @ts-expect-error The row lacks a column.
    local.updateList('feed', () => [{ id }]);
  },
})({ id: 1 });
if (!added.ok) added.error satisfies 'Negative';

const signedIn = await useAction('signIn')('ada');
if (signedIn.ok) signedIn.result satisfies number;

route('GET /', async ({ call }) => new Response(await preload<typeof app>(call, [['count']], { token: null })));
await preload(useClient(), [['count'], ['post', { id: 1 }], ['feed', { tag: 'a' }, { pageSize: 5 }]]);
// @ts-expect-error The input has another type.
await preload(useClient(), [['post', { id: 'a' }]]);
