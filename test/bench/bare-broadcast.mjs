// The baseline of fan-out.mjs: sends every frame that it receives to all its sockets.
import { WebSocketServer } from 'ws';

const server = new WebSocketServer({ host: '127.0.0.1', port: 0, perMessageDeflate: false });
server.on('listening', () => process.send(server.address().port));
server.on('connection', (socket) => {
  socket.on('error', () => socket.terminate());
  socket.on('message', (frame) => {
    for (const client of server.clients) client.send(frame);
  });
});
process.on('disconnect', () => process.exit(0));
