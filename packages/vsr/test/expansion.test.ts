import { requestBodyBytesMax } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { bodiesOf, byteMachine, bytesOf, textOf } from './byte-machine.ts';
import { alone, register, request } from './replica-alone.ts';

/** Clients 1 and 2 send calls, of groups 1 and 2. Clients 3 and 4 send plain requests of those groups. */
const weigh = (_, { body }) => {
  const client = Number(textOf(body)[0]);
  return { group: 2 - (client % 2), work: 0, isBulk: false, needsExpansion: client < 3 };
};

/** An expansion adds the position of the state that it saw. The disk answers on `commit`. */
function primary(more = {}, version = 3) {
  const expand = (state, { requests }) => requests.map(({ body }) => bytesOf(`${textOf(body)}@${state.position}`));
  const node = alone({ ...byteMachine, weigh, expand, ...more });
  node.replica.versions.inForce = version;
  const sessions = new Map([...'1234'].map((client) => [client, register(node, client)]));
  const numbers = new Map();
  node.holdWrites();
  const next = (client) =>
    request(client, sessions.get(client), numbers.set(client, (numbers.get(client) ?? 0) + 1).get(client));
  return {
    node,
    send: (clients: string) => node.send({ type: 'client-requests', requests: [...clients].map(next) }),
    resend: (client) => node.send({ type: 'client-requests', requests: [request(client, sessions.get(client), 1)] }),
    commit: () => {
      while (node.finishWrite()) if (node.replica.armed.has('go-on')) node.send({ type: 'timer', timer: 'go-on' });
      return bodiesOf(node.replica.state);
    },
  };
}

test("a call waits for its group's ops in the pipeline, with its group but without other groups", () => {
  const { send, commit } = primary();
  for (const client of '3134') send(client);
  expect(commit()).toEqual(['31', '41', '11@1', '32@1']);
});

test('only one expanded op is in the pipeline at a time', () => {
  const { send, commit } = primary();
  for (const client of '121') send(client);
  expect(commit()).toEqual(['11@0', '21@1', '12@1']);
});

test.each([
  [4, '111', [[], ['11']]],
  [3, '111', [[]]],
  [4, '112', [[]]],
  [4, '141', [[]]],
])(
  'in protocol version %d, the requests of clients %s are expanded behind %j before any commit',
  (version, clients, expected) => {
    const seen = [];
    const expand = (_, { requests: [first], inFlight }) => {
      seen.push(inFlight.flatMap(({ requests }) => requests.map(({ body }) => textOf(body))));
      return [first.body];
    };
    const { node, send, commit } = primary({ expand }, version);
    for (const client of clients) send(client);
    expect(seen).toHaveLength(1);
    for (let i = 0; i < 2; i++) node.send({ type: 'timer', timer: 'go-on' });
    expect(seen).toEqual(expected);
    expect(commit()).toHaveLength(3);
  },
);

test("an op's replies leave before the next expansion starts", () => {
  const { node, send } = primary();
  for (const client of '12') send(client);
  const { head } = node.replica;
  node.finishWrite();
  expect([textOf(node.replies.at(-1).body), node.replica.head]).toEqual(['1 11@0', head]);
  node.send({ type: 'timer', timer: 'go-on' });
  expect(node.replica.head).toBe(head + 1);
});

test('a resent call gets its outcome, although the log has another body', () => {
  const { node, send, resend, commit } = primary();
  send('1');
  resend('1');
  commit();
  resend('1');
  expect(commit()).toEqual(['11@0']);
  expect(node.replies.slice(-2).map(({ type, body }) => `${type} ${textOf(body)}`)).toEqual(
    Array(2).fill('outcome 1 11@0'),
  );
});

test.each([
  ['were not expanded', (_, { requests }) => [requests[0].body]],
  [
    'do not fit',
    (_, { requests }) => requests.map(({ body }) => bytesOf(textOf(body).padEnd(requestBodyBytesMax * 0.6))),
  ],
])('requests that %s stay queued in order', (_, expand) => {
  const { node, send, commit } = primary({
    expand,
    apply: (state, op) => byteMachine.apply(state, { ...op, body: op.body.subarray(0, 2) }),
  });
  const { head } = node.replica;
  send('121');
  expect(commit()).toEqual(['11', '21', '12']);
  expect([node.replica.head - head, node.replica.intake.queuedCount]).toEqual([3, 0]);
});

test('a scheduled command waits for an empty pipeline, and shares its op with the calls', () => {
  const due = (state) => (state.position === 1 ? { atUs: 0, body: bytesOf('due'), needsExpansion: () => true } : null);
  const apply = (state, applied) => ({ ...byteMachine.apply(state, applied), dueChanged: true });
  const { send, commit } = primary({ due, apply });
  for (const client of '342') send(client);
  expect(commit()).toEqual(['31', '41', 'due@2', '21@2']);
});

test('nothing is expanded before protocol version 3', () => {
  const { send, commit } = primary({}, 2);
  send('1');
  expect(commit()).toEqual(['11']);
});

/** Runs only the first request of each op, and reports that client 1's took this long. */
const costing = (tookMs, longestMs) => ({
  expand: (_, { requests: [first], spent }) => {
    spent(first, ...(textOf(first.body)[0] === '1' ? [tookMs, longestMs] : [1, 1]));
    return [first.body];
  },
});

test('a caller rests after a slow handler, while its group and other callers go on', () => {
  const { node, send, commit } = primary(costing(90, 90));
  const later = (ms) => (node.later(ms), node.send({ type: 'timer', timer: 'rest' }), commit());
  for (const client of '1123') send(client);
  node.later(90);
  expect(commit()).toEqual(['11', '31']);
  expect(node.replica.armed.has('rest')).toBe(true);
  expect(later(25)).toEqual(['11', '31', '21']);
  expect(later(70)).toEqual(['11', '31', '21', '12']);
});

test('the calls of a caller that has used less time come first', () => {
  const { send, commit } = primary(costing(60, 1));
  for (const client of '11122') send(client);
  expect(commit()).toEqual(['11', '21', '22', '12', '13']);
});

test('a call passes the backlog of another group that has used as little time', () => {
  const { send, commit } = primary(costing(1, 1));
  for (const client of '1111111112') send(client);
  expect(commit()).toEqual(['11', '12', '13', '14', '15', '21', '16', '17', '18', '19']);
});

test("the backlogs follow each group's first calls, and stay in one piece", () => {
  const { send, commit } = primary();
  send('1'.repeat(9) + '2'.repeat(9));
  const clients = commit().map((body) => body[0]);
  expect(clients.join('')).toBe('111122221111122222');
});

test("a client's calls keep their order when they are of several groups", () => {
  const groupOf = (body) => (textOf(body) === '19' ? 2 : Number(textOf(body)[0]));
  const weigh = (_, { body }) => ({ group: groupOf(body), work: 0, isBulk: false, needsExpansion: true });
  const { send, commit } = primary({ weigh });
  send('1111111112');
  expect(commit().map((body) => body.slice(0, 2))).toEqual([
    '11',
    '12',
    '13',
    '14',
    '21',
    '15',
    '16',
    '17',
    '18',
    '19',
  ]);
});

test('a request is halted if it was sent without knowing that its predecessor was', () => {
  const halted = [];
  const node = alone({
    ...byteMachine,
    apply: (state, given) => {
      halted.push(given.isHalted === true);
      const halts = given.isHalted || textOf(given.body) === 'a2';
      return { ...byteMachine.apply(state, given), reply: bytesOf(halts ? 'halted' : 'done') };
    },
    isHaltedReply: (stored) => textOf(stored) === 'halted',
  });
  const session = register(node, 'a');
  const floors = [1, 1, 1, 2, 5, 5];
  node.send({ type: 'client-requests', requests: floors.map((floor, i) => request('a', session, i + 1, floor)) });
  expect(halted).toEqual([false, false, true, true, false, false]);
});

test("a call waits for its own client's overdue query", () => {
  const startQuery = (_, body) => ({ group: 1, memoryBytes: 0, runsHandler: true, advance: () => body });
  const { node, send, commit } = primary({ startQuery });
  const query = {
    client: request('1', 0, 0).client,
    session: 0,
    query: 1,
    after: 0,
    level: { type: 'local' },
    body: bytesOf(''),
  };
  node.send({ type: 'client-queries', queries: [query] });
  node.later(60);
  send('12');
  expect(commit()).toEqual(['21@0']);
  for (const timer of ['answer', 'rest']) node.send({ type: 'timer', timer });
  expect(commit()).toEqual(['21@0', '11@1']);
});
