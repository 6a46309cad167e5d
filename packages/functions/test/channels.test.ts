import { fc, test } from '@fast-check/vitest';
import { decodeQueryAnswer } from '@kimberlite/wire';
import { expect } from 'vitest';
import { channel, mutation, z } from '../src/index.ts';
import { put } from './live-cluster.ts';
import { chat, say, sayAndMove, sayIn, tell } from './rooms.ts';

test('members on every replica get the messages of their room, and a message runs no guard', () => {
  const { cluster, counts, subscriber, hosts } = chat();
  cluster.write(put('ann', 1), put('bob', 1), put('cy', 2), say('before'));
  const members = [0, 1, 2].flatMap((replica) => ['ann', 'bob'].map((name) => subscriber(name, { replica })));
  const cy = subscriber('cy', { input: { room: 2 } });
  hosts.run(1_000);
  counts.guard = 0;
  cluster.write(say('a', 'b'), sayIn(2, 'x'));
  cluster.write(say('c'));
  hosts.run(1_000);
  expect(members.map(({ heard }) => heard())).toEqual(members.map(() => ['a', 'b', 'c']));
  expect([cy.heard(), counts.guard]).toEqual([['x'], 0]);
});

test('a message and the result that its mutation changed are in one round', () => {
  const { cluster, subscriber } = chat();
  cluster.write(put('ann', 1));
  const ann = subscriber('ann');
  ann.join(1, 'topic', { room: 1 });
  cluster.hosts.run(100);
  ann.messages.length = 0;
  cluster.write(sayAndMove('a', 'topic', 5));
  const sent = ann.messages.map(({ type }) => type).filter((type) => type.startsWith('live'));
  expect(sent).toEqual(['live-result', 'live-result', 'live-round']);
});

test('a removed member gets the messages before the removal, then an error, and nothing when added again', () => {
  const { cluster, subscriber } = chat();
  cluster.write(put('ann', 1));
  const ann = subscriber('ann');
  cluster.write(say('a'), sayAndMove('with the removal', 'ann', 0), say('b'));
  cluster.write(put('ann', 1), say('c'));
  expect(ann.heard()).toEqual(['a', 'FunctionRejected']);
});

test('a new member cannot read earlier messages by resuming', () => {
  const { cluster, subscriber, position } = chat();
  const since = position();
  cluster.write(say('secret'), put('eve', 1), say('a'));
  expect(subscriber('eve', { since }).heard()).toEqual(['FunctionRejected']);
});

const steps = fc.array(
  fc.oneof(
    { weight: 5, arbitrary: fc.constantFrom('say', 'filler', 'touch') },
    { weight: 3, arbitrary: fc.constantFrom('wait', 'take', 'resume') },
    fc.constantFrom('remove', 'add', 'say and remove', 'say and add'),
  ),
  { minLength: 10, maxLength: 40 },
);

test.prop([steps], { numRuns: 15 })(
  'a lagging or resumed subscriber gets exactly the messages of its membership',
  (steps) => {
    const { cluster, subscriber, hosts } = chat();
    cluster.write(put('ann', 1), put('bob', 1));
    const bob = subscriber('bob');
    let ann = subscriber('ann', { credit: 2 });
    const [said, heard] = [[], []];
    let isMember = true;
    let wasEverOut = false;
    for (const [i, step] of steps.entries()) {
      if (/remove|add/.test(step)) isMember = step.endsWith('add');
      wasEverOut ||= !isMember;
      if (step.startsWith('say')) said.push({ text: i, isMember, wasEverOut });
      if (step === 'say') hosts.send([say(i)]);
      else if (step.startsWith('say')) hosts.send([sayAndMove(i, 'ann', Number(isMember))]);
      else if (step === 'filler') {
        const commands = Array.from({ length: 250 }, (_, n) => put(`filler ${n}`, i));
        hosts.send([{ type: 'Transaction', tenantId: 1, commands }]);
      } else if (step === 'wait') hosts.run(20);
      else if (step === 'take') ann.take(1);
      else if (step !== 'resume') hosts.send([put('ann', Number(isMember))]);
      else if (!ann.heard().includes('FunctionRejected')) {
        heard.push(...ann.heard());
        ann = subscriber('ann', { since: ann.through(), credit: 1, replica: i % 3 });
      }
      hosts.run(2);
    }
    ann.take(64);
    hosts.run(2_000);
    heard.push(...ann.heard());
    expect(bob.heard()).toEqual(said.map(({ text }) => text));
    const hasEnded = heard.at(-1) === 'FunctionRejected';
    const messages = hasEnded ? heard.slice(0, -1) : heard;
    const got = said.slice(0, messages.length);
    expect(messages).toEqual(got.map(({ text }) => text));
    expect(got.filter((each) => !each.isMember)).toEqual([]);
    expect(said.slice(got.length).filter((each) => !hasEnded || !each.wasEverOut)).toEqual([]);
    if (!isMember || !wasEverOut) expect(hasEnded).toBe(!isMember);
  },
);

test('a long backlog arrives in parts of one round', () => {
  const { cluster, subscriber, position, hosts } = chat();
  cluster.write(put('ann', 1));
  const since = position();
  const texts = Array.from({ length: 30 }, (_, i) => String(i).padEnd(100_000, '.'));
  for (const text of texts) cluster.write(say(text));
  const ann = subscriber('ann', { since });
  hosts.run(500);
  expect(ann.heard()).toEqual(texts);
  expect(ann.messages.filter(({ type }) => type === 'live-round')).toHaveLength(1);
  expect(ann.messages.filter(({ type }) => type === 'live-result').length).toBeGreaterThan(5);
});

test('a subscriber whose messages history has lost is told so, and continues', () => {
  const { cluster, subscriber, position } = chat();
  cluster.write(put('ann', 1), { type: 'SetRetention', tenantId: 1, retainBytes: 65_536 });
  const since = position();
  for (let i = 0; i < 20; i++) cluster.write(say(...Array.from({ length: 200 }, () => 'old')));
  const ann = subscriber('ann', { since });
  cluster.write(say('new'));
  expect(ann.heard()).toEqual(['gap', 'new']);
});

test('a quiet subscriber learns its position, so that it resumes within history', () => {
  const { cluster, subscriber, position, hosts } = chat();
  cluster.write(put('ann', 1));
  const ann = subscriber('ann');
  cluster.write(put('other', 1));
  hosts.run(2_500);
  expect(ann.messages.findLast(({ type }) => type === 'progress')).toMatchObject({ through: position(), watches: [0] });
});

test('a subscription misses nothing while a deploy has broken its guard or removed its channel', () => {
  const { cluster, subscriber, load, functions, hosts } = chat();
  cluster.write(put('ann', 1));
  const ann = subscriber('ann', { replica: (hosts.primary + 1) % 3 });
  const broken = channel(functions.room.input, { message: z.any(), guard: () => JSON.parse('') });
  const { room: _room, ...without } = functions;
  for (const module of [{ ...functions, room: broken }, without]) {
    cluster.runners[(hosts.primary + 1) % 3].load(module);
    cluster.write(say('meanwhile'));
    hosts.run(1_500);
  }
  load();
  hosts.run(1_500);
  expect([...new Set(ann.heard().slice(0, -2))]).toEqual(['FunctionFailed', 'FunctionNotFound']);
  expect(ann.heard().slice(-2)).toEqual(['meanwhile', 'meanwhile']);
});

test('only a channel with presence may omit its message schema, and then accepts no message', () => {
  expect(channel(z.object({}), { presence: z.boolean() }).channel.message.safeParse('hi').success).toBe(false);
  expect(() => channel(z.object({}), {})).toThrow('channel: message must be a zod schema');
});

test("each user's subscriptions get that user's inbox, and a token without a subject gets none", () => {
  const { cluster, subscriber } = chat();
  const all = ['ann', 'ann', 'bob', null].map((name) => subscriber(name, { name: 'notices', input: {} }));
  const spy = subscriber('bob', { name: 'notices', input: { user: 'ann' } });
  cluster.write(tell('ann', 'outbid'), tell('anonymous', 'shared'), tell('ann', 5));
  expect([...all, spy].map(({ heard }) => heard())).toEqual([
    ['outbid'],
    ['outbid'],
    [],
    ['FunctionRejected'],
    ['InvalidCommand'],
  ]);
});

test('a channel keeps its guard if its handler is wrapped', () => {
  const { subscriber, load, functions } = chat();
  const { room } = functions;
  load({ room: { ...room, handler: (...given) => room.handler(...given) } });
  expect(subscriber('eve').heard()).toEqual(['FunctionRejected']);
});

test('a deploy that changes the topic of a channel skips none of its new messages', () => {
  const { cluster, subscriber, load, hosts } = chat();
  const ann = subscriber('ann', { name: 'news', input: {} });
  const news = channel(z.object({ lang: z.string().default('en') }), { message: z.string() });
  load({ news, say: mutation(z.any(), ({ tx }, { texts }) => tx.channel(news, {}).publish(texts[0])) });
  cluster.write(say('a'));
  hosts.run(1_500);
  expect(ann.heard()).toEqual(['a']);
  const results = ann.messages.filter(({ type }) => type === 'live-result');
  expect(new Set(results.map(({ body }) => decodeQueryAnswer(body).value.value.timestamp)).size).toBe(2);
});

test('a query is no channel, a channel is no live query, and an old connection has neither', () => {
  const { cluster, subscriber } = chat();
  cluster.write(put('ann', 1));
  expect(subscriber('ann', { name: 'topic' }).heard()).toEqual(['InvalidCommand']);
  const ann = cluster.user('ann', { version: 7 });
  ann.join(0, 'room', { room: 1 });
  cluster.hosts.run(100);
  expect(ann.rounds()).toEqual([['InvalidCommand']]);
  expect(subscriber('ann', { version: 6 }).messages).toMatchObject([{ message: 'a channel needs protocol version 7' }]);
});

test('a guard that is terminated on earlier rows runs again, and causes no gap', () => {
  const { cluster, subscriber, position, hosts } = chat();
  cluster.write(put('ann', 1));
  const since = position();
  cluster.write(say('a'), put('ann', 0), put('ann', 1), say('b'));
  // The first run is on the present rows, and the second on those of message "a".
  let runs = 0;
  cluster.runners[hosts.primary].beforeRun = () => (++runs === 2 ? 'the handler was terminated' : null);
  const ann = subscriber('ann', { since });
  hosts.run(2_500);
  expect(ann.heard()).toEqual(['FunctionFailed', 'a', 'b']);
});
