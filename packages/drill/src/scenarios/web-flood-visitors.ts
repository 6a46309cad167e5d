import { Agent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import type { Rig } from '../rig/rig.ts';
import { repeat } from './rigged.ts';
import { account } from './web-flood-sign-in.ts';
import { downloadBytes, mebibyte, type Sent, send, silenceMsMax, targetOf } from './web-flood-site.ts';

/**
 * Sends one kind of anonymous traffic to a node. Resolves with the number of requests that got the expected answer, or
 * with a description of a wrong answer.
 */
type Visit = (rig: Rig, replica: number, localAddress: string) => Promise<number | string>;

const pipelinedRequests = 300;
/**
 * The number of concurrent downloads. If they were all buffered, they would exceed the memory limit of the process that
 * runs the routes.
 */
const downloadsAtOnce = 102;
/** A download pauses after each of its first chunks, and is then abandoned. */
const slowReads = { count: 4, pauseMs: 250 } as const;
const downloadsMs = 2000;
/** The pause between two visits of one kind, which keeps the load within what two cores can carry. */
const pauseMs = 250;

const pipeline: Visit = async (rig, replica, localAddress) => {
  const options = { localAddress, signal: rig.halted, timeout: silenceMsMax, ...targetOf(rig, replica) };
  const socket = connect(options).on('timeout', () => socket.destroy());
  const head = 'GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n';
  socket.write(`${`${head}\r\n`.repeat(pipelinedRequests - 1)}${head}Connection: close\r\n\r\n`);
  return (await socket.toArray()).join('').split('HTTP/1.1 200').length - 1;
};

const download: Visit = async (rig, replica, localAddress) => {
  const agent = new Agent();
  let begun = 0;
  const read = async (): Promise<void> => {
    const response = await send(rig, replica, { line: `GET /files/${downloadBytes}`, localAddress, agent });
    if (response.on('error', () => {}).statusCode === 200) begun++;
    for (let reads = 0; reads < slowReads.count; reads++) await sleep(slowReads.pauseMs, response.read());
  };
  const reading = Array.from({ length: downloadsAtOnce }, () => read().catch(() => {}));
  await Promise.race(reading);
  await sleep(downloadsMs);
  agent.destroy();
  return begun;
};

const expecting =
  (status: number, sent: Sent): Visit =>
  async (rig, replica, localAddress) => {
    const agent = new Agent({ keepAlive: true });
    try {
      const { statusCode = 0 } = (await send(rig, replica, { localAddress, agent, ...sent })).on('error', () => {});
      if (statusCode === status) return 1;
      return [429, 503].includes(statusCode) ? 0 : `${statusCode} instead of ${status}`;
    } finally {
      agent.destroy();
    }
  };

const emptyObjects = (count: number): Buffer => Buffer.from(`[${'{},'.repeat(count)}{}]`);

const createVisits = (): Record<string, Visit> => ({
  'pipelined requests': pipeline,
  'slow downloads': download,
  uploads: expecting(200, { line: 'PUT /files', body: Buffer.alloc(5 * mebibyte) }),
  'invalid inputs': expecting(400, { line: 'POST /v1/call/quote', body: emptyObjects(100_000) }),
  'oversized inputs': expecting(413, { line: 'POST /v1/call/quote', body: emptyObjects(1_390_000) }),
});

const signInLine = 'POST /api/auth/sign-in/email';
/**
 * The oversized sign-in requests that are sent at once. If they were parsed, they would take most of the memory of the
 * routes' process.
 */
const signInsAtOnce = 4;
/** Whether each kind of visitor can have its own source address. Only Linux offers 127.0.0.2 and above by default. */
const hasAddresses = process.platform === 'linux';

function createSignInVisits(): Record<string, Visit> {
  const oversized = expecting(413, { line: signInLine, body: emptyObjects(1_350_000) });
  const guess = { email: hasAddresses ? account.email : 'bob@example.com', password: 'wrong horse' };
  return {
    async 'wrong passwords'(rig, replica, localAddress) {
      const response = await send(rig, replica, { line: signInLine, body: JSON.stringify(guess), localAddress });
      const { statusCode = 0 } = response.on('error', () => {}).resume();
      return [401, 429].includes(statusCode) ? 1 : statusCode === 503 ? 0 : `${statusCode} instead of 401 or 429`;
    },
    async 'oversized sign-ins'(...where) {
      const answers = await Promise.all(Array.from({ length: signInsAtOnce }, () => oversized(...where)));
      await sleep(signInsAtOnce * pauseMs);
      return answers.find((each) => typeof each === 'string') ?? answers.filter(Boolean).length;
    },
  };
}

/** Callers without a token. Each kind visits the nodes in turn, and ignores broken connections. */
export class Visitors {
  readonly wrongAnswers: string[] = [];
  private readonly restarting: () => number | null;
  private readonly visits: readonly { readonly kind: string; readonly visit: Visit; answered: number }[];

  constructor(restarting: () => number | null, hasSignIn: boolean) {
    const visits = { ...createVisits(), ...(hasSignIn && createSignInVisits()) };
    this.visits = Object.entries(visits).map(([kind, visit]) => ({ kind, visit, answered: 0 }));
    this.restarting = restarting;
  }

  /** Starts the visitors, and returns a function that stops them. */
  start(rig: Rig): () => Promise<unknown> {
    const stops = this.visits.map((each, place) => {
      const address = `127.0.0.${hasAddresses ? place + 2 : 1}`;
      return repeat(rig, 1, async (time) => {
        const replica = time % rig.cluster.members.length;
        const answered = await each.visit(rig, replica, address).catch(() => 0);
        if (typeof answered === 'number') each.answered += answered;
        else if (this.restarting() !== replica) this.wrongAnswers.push(`${each.kind}: ${answered}`);
        await sleep(pauseMs);
      });
    });
    return () => Promise.all(stops.map((stop) => stop()));
  }

  /** The requests of each kind that got their expected answer. */
  counts(): Record<string, number> {
    return Object.fromEntries(this.visits.map(({ kind, answered }) => [kind, answered]));
  }
}
