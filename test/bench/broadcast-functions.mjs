// The application of broadcast.mjs. Release 0.6.0 loads it too, and has no channels.
import * as library from '@kimberlite/functions';

const { channel, defineFunctions, guard, mutation, query, reject, z } = library;

const inRoom = z.object({ room: z.int() });
const message = z.object({ room: z.int(), id: z.int(), at: z.number(), text: z.string() });

function channelFunctions() {
  const isOpen = guard(({ tx }, { room }) =>
    tx.table('closed').get({ room }) === null ? undefined : reject('Closed'),
  );
  const chat = channel(inRoom, { message, guard: isOpen });
  return { chat, announce: mutation(message, ({ tx }, sent) => tx.channel(chat, { room: sent.room }).publish(sent)) };
}

export default defineFunctions({
  say: mutation(message, ({ tx }, row) => void tx.table('said').insert(row)),
  newest: query(
    inRoom,
    ({ tx }, { room }) =>
      tx.table('said').query({ where: { room }, orderBy: [{ column: 'id', direction: 'desc' }], limit: 20 }).rows,
  ),
  ...(channel && channelFunctions()),
});
