// The application of real-time.mjs.
import { appendFileSync } from 'node:fs';
import { channel, defineFunctions, guard, mutation, query, reject, z } from '@kimberlite/functions';

const runs = { guard: 0, handler: 0 };
// A client cannot choose the node that answers a query, so each node writes its counts beside this module.
setInterval(
  () => appendFileSync(new URL(`runs-${process.pid}`, import.meta.url), `${JSON.stringify(runs)}\n`),
  500,
).unref();

const isMember = guard(({ tx, caller }) => {
  runs.guard += 1;
  return tx.table('members').get({ user: caller.id }) === null ? reject('NotAMember') : undefined;
});
const message = z.object({ at: z.number(), text: z.string() });
const room = channel(z.object({}), { message, guard: isMember });

export default defineFunctions({
  room,
  cursors: channel(z.object({}), { message, presence: z.object({ at: z.number(), x: z.number() }), guard: isMember }),
  toChannel: mutation(message, ({ tx }, sent) => tx.channel(room, {}).publish(sent)),
  toTopic: mutation(message, ({ tx }, sent) => tx.publish('room', sent)),
  toQuery: mutation(message, ({ tx }, sent) => void tx.table('latest').upsert({ id: 1, ...sent })),
  latest: query(z.object({}), ({ tx }) => ((runs.handler += 1), tx.table('latest').get({ id: 1 })), {
    guard: isMember,
  }),
});
