import { channel, defineFunctions, defineTable, mutation, query, z } from '@kimberlite/functions';
import { Host } from '@kimberlite/host';
import { clockInput, createCodec, encodeQueryCall, readQueryCall } from '@kimberlite/wire';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startDatabase } from '../src/index.ts';

const said = defineTable('said', { columns: { text: 'text' }, primaryKey: ['text'] });
const room = channel(z.object({}), { message: z.string(), presence: z.int() });
const functions = defineFunctions({
  room,
  say: mutation(z.string(), ({ tx }, text) => {
    tx.table(said).insert({ text });
    tx.channel(room, {}).publish(text);
  }),
  count: query(z.any(), ({ tx }) => tx.table(said).query().rows.length),
});

const codec = createCodec();
const needsRelease = {
  code: 'ProtocolError',
  message: expect.stringContaining('needs release 0.7.0'),
  details: { neededRelease: '0.7.0' },
};

/** Release 0.6.0 negotiates protocol version 6, and takes the clock's query for one that lists the functions. */
function asReleased(message) {
  if (message.type === 'hello') return { ...message, protocolVersion: 6 };
  const call = message.type === 'query' ? readQueryCall(message.query.body) : null;
  if (call?.input !== clockInput) return message;
  return { ...message, query: { ...message.query, body: encodeQueryCall({ ...call, input: '' }) } };
}

/** A node that breaks its connections and continues with another protocol version, as at a restart. */
async function start() {
  const db = await startDatabase({ functions, onLog: () => {} });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'chat' });
  await db.tenant(1).migrate([said]);
  const { receiveClientInSteps } = Host.prototype;
  const breaks = new Map();
  let version = 7;
  const spy = vi.spyOn(Host.prototype, 'receiveClientInSteps').mockImplementation(function (connection, frame) {
    breaks.set(connection, () => this.receiveClient(connection, new Uint8Array(1)));
    if (version === 7) return receiveClientInSteps.call(this, connection, frame);
    const messages = codec.decodeClientFrame(frame).value;
    const rewritten = messages.map(asReleased);
    const isSame = rewritten.every((message, i) => message === messages[i]);
    const encoded = isSame ? frame : codec.encodeClientFrame(rewritten, messages[0].type === 'hello' ? 1 : version);
    return receiveClientInSteps.call(this, connection, encoded);
  });
  onTestFinished(() => spy.mockRestore());
  const restartAt = (next) => {
    version = next;
    for (const cut of breaks.values()) cut();
    breaks.clear();
  };
  const connect = async () => (await db.connectAs({ subject: 'ada', role: 'call' })).tenant(1);
  return { restartAt, connect };
}

const texts = (subscription) => subscription.getSnapshot().messages.map(({ message }) => message);
const soon = (read) => expect.poll(read, { timeout: 20_000 });

it('names the release on an older node, leaves live queries alone, and misses no message of that time', async () => {
  const { restartAt, connect } = await start();
  const api = (await connect()).functions();
  const subscription = api.room.subscribe({});
  subscription.setPresence(1);
  const count = api.count.live();
  onTestFinished(count.subscribe(() => {}));
  await api.say('before');
  await soon(() => texts(subscription)).toEqual(['before']);

  restartAt(6);
  await soon(() => subscription.getSnapshot()).toMatchObject({ status: 'failed', error: needsRelease });
  await api.say('meanwhile');
  await soon(() => count.getSnapshot()).toMatchObject({ status: 'ready', value: 2 });
  expect(texts(subscription)).toEqual(['before']);

  restartAt(7);
  await api.say('after');
  await soon(() => texts(subscription)).toEqual(['before', 'meanwhile', 'after']);
  expect(subscription.getSnapshot()).toMatchObject({ status: 'ready', error: undefined, gaps: 0 });
  const own = () => subscription.presence.getSnapshot().present.find(({ isSelf }) => isSelf);
  await soon(own).toMatchObject({ user: 'ada', value: 1 });
});

it('names the release for the clock and a new subscription, and both work once the node is newer', async () => {
  const { restartAt, connect } = await start();
  restartAt(6);
  const tenant = await connect();
  const api = tenant.functions();
  await expect(tenant.clock()).rejects.toMatchObject(needsRelease);
  const subscription = api.room.subscribe({});
  await expect(subscription.ready()).rejects.toMatchObject(needsRelease);
  await api.say('meanwhile');

  restartAt(7);
  await soon(() => texts(subscription)).toEqual(['meanwhile']);
  expect((await tenant.clock()).now()).toBeInstanceOf(Date);
});
