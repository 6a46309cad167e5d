import { once } from 'node:events';
import { createServer } from 'node:http';
import { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setImmediate as iteration } from 'node:timers/promises';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readBody } from '../src/http-api/read-body.ts';
import { HttpIntake, unansweredMax } from '../src/network/client/http-intake.ts';
import { InputScheduler } from '../src/network/client/input-scheduler.ts';
import { transferTimeoutMs } from '../src/network/socket-limits.ts';

const head = (path, headers = '') => `POST ${path} HTTP/1.1\r\nhost: a\r\n${headers}\r\n`;
const post = (body) => head('/', `content-length: ${body.length}\r\n`) + body;

async function until(isMet) {
  while (!isMet()) await iteration();
}

function serve(listener) {
  const [server, inputs] = [createServer(listener), new InputScheduler()];
  const intake = new HttpIntake(server, { inputs, callerOf: ({ address }) => address });
  const connect = (address, ...chunks) => {
    const socket = new Duplex({ read: () => {}, write: (_bytes, _encoding, written) => void setImmediate(written) });
    onTestFinished(() => void socket.destroy());
    server.emit('connection', Object.assign(socket, { address }));
    for (const chunk of chunks) socket.push(chunk);
    return socket;
  };
  return { server, inputs, intake, connect };
}

test("a request is not parsed before its address has a turn, and does not wait for another's", async () => {
  const seen = [];
  const { inputs, connect } = serve(({ url }) => seen.push(url));
  let wake;
  inputs.add({ tenant: 'http', caller: 'a' }, [new Promise((resolve) => (wake = resolve))].values());
  connect('a', head('/a'));
  const gone = connect('a', head('/gone'));
  connect('b', head('/b'));
  await until(() => seen.length > 0);
  gone.destroy();
  wake();
  await until(() => seen.length > 1);
  expect(seen).toEqual(['/b', '/a']);
});

test('unanswered requests are bounded even if no chunk holds a blank line', async () => {
  let count = 0;
  const socket = serve(() => count++).connect('a', ...head('/').repeat(200));
  await until(() => count >= 2 * unansweredMax);
  for (let i = 0; i < 20; i++) await iteration();
  expect([count, socket.destroyed]).toEqual([2 * unansweredMax, false]);
});

test('bodies and the bytes after an upgrade arrive intact, under backpressure in both directions', async () => {
  const body = fc.constantFrom('', '', '', '', 'x', 'y'.repeat(600), '\r\n'.repeat(900), 'z'.repeat(70_000));
  const arrives = async (bodies, chunkBytes) => {
    const read = [];
    const { server, intake, connect } = serve((request, response) => {
      read.push(iteration().then(() => text(request)));
      void read.at(-1).then((echo) => response.end(echo));
    });
    const after = head('/not-http').repeat(50);
    let rest = '';
    server.on('upgrade', (_, socket, first) => {
      intake.release(socket);
      rest += first;
      setImmediate(() => socket.on('data', (chunk) => (rest += chunk)));
    });
    const send = (socket, all) => {
      for (let at = 0; at < all.length; at += chunkBytes) socket.push(all.slice(at, at + chunkBytes));
    };
    send(connect('a'), bodies.map(post).join(''));
    send(connect('a'), head('/', 'connection: upgrade\r\nupgrade: websocket\r\n') + after);
    await until(() => read.length >= bodies.length && rest.length >= after.length);
    expect([await Promise.all(read), rest]).toEqual([bodies, after]);
  };
  const bodies = fc.array(body, { maxLength: 100, size: 'max' });
  await fc.assert(fc.asyncProperty(bodies, fc.integer({ min: 300, max: 65_536 }), arrives), { numRuns: 10 });
});

test('a body that outlasts its response has a deadline', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  let answered = 0;
  const { connect } = serve((_, response) => response.end().on('close', () => answered++));
  const sockets = ['a', 'b'].map((address) => connect(address, post('xy').slice(0, -1)));
  await until(() => answered === 2);
  sockets[0].push(`y${head('/')}`);
  await until(() => answered === 3);
  vi.advanceTimersByTime(transferTimeoutMs);
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([false, true]);
  await once(connect('c', head('/', 'expect: much\r\ncontent-length: 9\r\n')), 'finish');
});

test('large bodies arrive whole over TCP, where Node stops and starts the descriptor', async () => {
  const { server } = serve(async (request, response) =>
    response.end(`${(await readBody(request, () => null)).value?.length}`),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const body = Buffer.alloc(1_500_000);
  for (let i = 0; i < 20; i++) {
    const response = await fetch(`http://127.0.0.1:${server.address().port}`, { method: 'PUT', body });
    expect(await response.json()).toBe(body.length);
  }
});
