// Only compiled: the types of guards, channels and their hooks follow from the module.
import { connectFunctions } from '@kimberlite/client/functions';
import { createHooks, skip } from '@kimberlite/client/react';
import { action, channel, defineFunctions, guard, inbox, mutation, query, reject, z } from '../src/index.ts';

const isMember = guard(({ caller }, { id }: { id: number }) => (caller.id === `${id}` ? undefined : reject('Out')));
const parameters = z.object({ id: z.int() });
const room = channel(parameters, {
  message: z.object({ text: z.string(), at: z.date().default(new Date(0)) }),
  presence: z.object({ x: z.number() }),
  guard: isMember,
});
const news = channel(z.object({}), { message: z.string(), public: true });
const online = channel(z.object({}), { presence: z.literal(true) });
const notices = inbox(z.object({ lot: z.int() }));
// @ts-expect-error The guard needs an `id`.
channel(z.object({ name: z.string() }), { message: z.string(), guard: isMember });
// @ts-expect-error A guard returns no boolean.
query(parameters, () => 1, { guard: (_, { id }) => id > 1 });

const app = defineFunctions({
  room,
  news,
  notices,
  title: query(parameters, (_, { id }) => `${id}`, { guard: (_, { id }) => (id > 0 ? undefined : reject('Bad')) }),
  say: mutation(
    parameters,
    ({ tx }, { id }) => {
      tx.channel(room, { id }).publish({ text: 'hi' });
      tx.channel(notices, { user: 'ada' }).publish({ lot: 1 });
      // @ts-expect-error The message has no text.
      tx.channel(room, { id }).publish({});
      // @ts-expect-error The channel has no messages.
      tx.channel(online, {}).publish('hi');
      // @ts-expect-error The parameters have no id.
      tx.channel(room, {});
    },
    { guard: isMember },
  ),
  mail: action(z.object({}), async ({ call }) => {
    (await call('room', { id: 1 })) satisfies { user: string; value: { x: number } }[];
  }),
});

const client = await connectFunctions<typeof app>({ endpoints: [], tenantId: 1 });
(await client.api.title({ id: 1 })) satisfies string;
const said = await client.api.say({ id: 1 });
if (!said.ok) said.error satisfies 'Out';
const subscription = client.api.room.subscribe({ id: 1 });
for await (const { message } of subscription) message.at satisfies Date;
subscription.setPresence({ x: 1 });
// @ts-expect-error The value has no x.
subscription.setPresence({});
// @ts-expect-error The channel has no presence.
client.api.news.subscribe().setPresence({ x: 1 });
// @ts-expect-error It is a query.
client.api.title.subscribe({ id: 1 });
(await client.clock()).now() satisfies Date;

const { useChannel, usePresence, useClock } = createHooks<typeof app>();
useChannel('room', { id: 1 }).messages[0]?.message.text satisfies string | undefined;
useChannel('notices', {}, (notice) => notice.lot satisfies number);
useChannel('news');
usePresence('room', skip, { x: 1 }).present[0]?.value.x satisfies number | undefined;
useClock() satisfies Date | undefined;
// @ts-expect-error It is a query.
useChannel('title', { id: 1 });
// @ts-expect-error The parameters are required.
useChannel('room');
