import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { ok } from '@kimberlite/base';
import { expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { PeerQuestions } from '../src/peers/peer-questions.ts';

it('asks for TLS for a secret topic, and does not answer it in plain text', async () => {
  const server = createServer().on('upgrade', (request, socket, head) => questions.accept({ request, socket, head }));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const neededTls: boolean[] = [];
  const questions = new PeerQuestions({
    openQuestionLink: (_, needsTls) => {
      neededTls.push(needsTls);
      const raw = connect((server.address() as AddressInfo).port, '127.0.0.1');
      return ok({ raw, socket: new WebSocket('ws://127.0.0.1/', { createConnection: () => raw }) });
    },
  });
  questions.serve('open', () => 'answer');
  questions.serveSecret('secret', () => 'key');
  expect(await questions.ask(1, 'open', null, 30_000)).toEqual(ok('answer'));
  expect(await questions.ask(1, 'secret', null, 30_000)).toMatchObject({ ok: false });
  expect(neededTls).toEqual([false, true]);
});
