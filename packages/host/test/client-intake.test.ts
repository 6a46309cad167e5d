import { createKernelStateMachine } from '@kimberlite/adapter';
import { clientId, op, protocolVersion, requestNumber, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import { type Codec, createCodec, encodeCompactCommand, joinCommands, type ServerMessage } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { AccessGuard } from '../src/clients/access-guard.ts';
import { ClientIntake } from '../src/clients/client-intake.ts';
import type { HostOptions } from '../src/index.ts';

const clientOf = (connection: number) => clientId(`${connection}`.repeat(32));

/** An intake with three connections that have sent their hello, and a record of what each is sent. */
function intakeWithThree(own: Partial<Codec> = {}, booted?: object) {
  const codec = createCodec();
  const sent = new Map<number, ServerMessage[]>();
  const closed: number[] = [];
  const lines: string[] = [];
  const gauges = new Map<string, () => number>();
  const ports = {
    clients: {
      waitingBytes: () => 0,
      send: (connection: number, frame: Uint8Array) => {
        const messages = codec.decodeServerFrame(frame);
        sent.set(connection, [...(sent.get(connection) ?? []), ...(messages.ok ? messages.value : [])]);
      },
      close: (connection: number) => closed.push(connection),
    },
    metrics: { watchGauge: (name: string, read: () => number) => gauges.set(name, read) },
    timers: { defer: () => {}, set: () => {}, cancel: () => {} },
    journal: { write: (level: string, message: string) => lines.push(`${level} ${message}`) },
  };
  const host = {
    ports,
    codec: { ...codec, ...own },
    hasher: sha256Hasher,
    stateMachine: createKernelStateMachine(),
    members: () => [],
    cluster: 'c'.repeat(32),
    replica: 0,
  } as unknown as HostOptions<ReturnType<ReturnType<typeof createKernelStateMachine>['initial']>>;
  const replica = () => booted as never;
  const posted: string[] = [];
  const access = new AccessGuard(host, replica);
  const intake = new ClientIntake({
    segments: { readUs: 0, hold: () => () => {} },
    host,
    access,
    replica,
    statusRow: () => ({}) as never,
    post: ({ type }) => posted.push(type),
  });
  const deliver = (connection: number, message: unknown): void =>
    intake.receive(connection, codec.encodeClientFrame([message as never]));
  for (const connection of [1, 2, 3]) {
    intake.open(connection);
    deliver(connection, { type: 'hello', protocolVersion, client: clientOf(connection), cluster: null });
  }
  const sentTypes = (connection: number): readonly string[] => (sent.get(connection) ?? []).map(({ type }) => type);
  return { intake, deliver, sent, sentTypes, closed, lines, posted, ports, gauges };
}

test('the send queues of open connections are summed', () => {
  const { intake, ports, gauges } = intakeWithThree();
  ports.clients.waitingBytes = () => 100;
  intake.close(2);
  expect(gauges.get('client_queue_bytes')?.()).toBe(200);
});

// A crash instead would spread: the client sends the same request to the next node.
test('a reply that cannot be encoded disconnects only its client', () => {
  const { encodeServerFrames } = createCodec();
  const { intake, deliver, sentTypes, closed, lines } = intakeWithThree({
    encodeServerFrames: (messages, version) => {
      if (messages.some((message) => message.type === 'reply')) throw new RangeError('far too much');
      return encodeServerFrames(messages, version);
    },
  });
  const body = new Uint8Array(0);
  deliver(2, { type: 'request', request: { session: 0, number: 0, floor: 0, checksum: sha256Hasher(body), body } });
  intake.flush();
  expect([1, 2, 3].map(sentTypes)).toEqual([['welcome'], ['error'], ['welcome']]);
  expect(closed).toEqual([2]);
  expect(lines).toEqual(['error cannot encode a message for a client']);
  intake.responses.broadcastView();
  intake.flush();
  expect(sentTypes(2)).toHaveLength(1);
});

test('a quarantine refuses queued answers, drops queued outcomes and sends other replies', () => {
  const { intake, sent } = intakeWithThree();
  intake.flush();
  sent.clear();
  const body = new Uint8Array(0);
  const session = sessionNumber(7);
  const result = { op: op(9), timestamp: timestamp(1), body };
  intake.responses.reply(clientOf(1), { type: 'answer', query: 5, ...result });
  intake.responses.reply(clientOf(1), { type: 'outcome', session, number: requestNumber(1), ...result });
  intake.responses.reply(clientOf(1), { type: 'evicted', session });
  intake.responses.withholdAnswers();
  intake.flush();
  expect(sent.get(1)).toMatchObject([
    { reply: { type: 'query-refused', query: 5, refusal: { reason: 'quarantined' } } },
    { reply: { type: 'evicted' } },
  ]);
  sent.clear();
  const outcome = { type: 'outcome', session, number: requestNumber(2), ...result } as const;
  intake.responses.reply(clientOf(1), outcome);
  intake.responses.withholdAnswers();
  intake.flush();
  expect(sent.get(1)).toBeUndefined();
  // After the quarantine, a resent request gets its outcome.
  intake.responses.reply(clientOf(1), outcome);
  intake.flush();
  expect(sent.get(1)).toMatchObject([{ reply: { type: 'outcome' } }]);
});

test('a compact request is refused, for a retry, until protocol version 2 is in force', () => {
  const versions = { inForce: 1, range: { oldest: 1, newest: 2 }, said: new Map() };
  const booted = { versions, durable: { logView: 0 }, group: { epoch: 0, voters: [0] } };
  const { intake, deliver, sent, posted } = intakeWithThree({}, booted);
  const packed = encodeCompactCommand({ type: 'Delete', tenantId: 1, table: 't', key: { id: 1 } });
  const body = joinCommands([packed ?? expect.unreachable()]);
  const request = { session: 7, number: 1, floor: 1, checksum: sha256Hasher(body), body };
  deliver(1, { type: 'request', request });
  intake.flush();
  expect(sent.get(1)?.at(-1)).toMatchObject({ reply: { type: 'refused', refusal: { reason: 'recovering' } } });
  expect(posted).toEqual([]);
  versions.inForce = 2;
  deliver(1, { type: 'request', request });
  intake.flush();
  expect(posted).toEqual(['client-requests']);
});
