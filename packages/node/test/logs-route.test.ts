import { EventEmitter } from 'node:events';
import { expect, test, vi } from 'vitest';
import { logsRoute } from '../src/admin/logs-route.ts';
import { HandlerOutput } from '../../app-runtime/src/output/handler-output.ts';

const local = { client: { host: '127.0.0.1' } };

test.each([
  [403, '192.0.2.1', local],
  [403, '192.0.2.1', { ...local, authKeys: '/keys', authMode: 'allow' }],
  [200, '127.0.0.1', local],
  [200, '192.0.2.1', { ...local, authKeys: '/keys' }],
  [200, '192.0.2.1', { client: { host: '0.0.0.0' } }],
])('/logs answers %i to %s with %j', (status, remoteAddress, config) => {
  const socket = Object.assign(new EventEmitter(), { remoteAddress });
  const response = { writeHead: vi.fn().mockReturnThis(), write: vi.fn(), end: vi.fn() };
  const route = logsRoute(new HandlerOutput(), { isStillAdmitted: () => true }, 8, config);
  route.serve({ socket, method: 'GET' }, response, new URLSearchParams());
  socket.emit('close');
  expect(response.writeHead.mock.calls[0][0]).toBe(status);
});
