// A baseline that stores nothing: it sends every frame to all the sockets that have its sender's path. A frame from `/publish`
// goes to the path that its `room` names instead. With the files of a certificate and its key as arguments, it uses TLS.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { WebSocketServer } from 'ws';

const [cert, key] = process.argv.slice(2).map((file) => readFileSync(file));
const server = cert === undefined ? createServer() : createSecureServer({ cert, key });
const rooms = new Map();

new WebSocketServer({ server, perMessageDeflate: false }).on('connection', (socket, { url }) => {
  rooms.set(url, (rooms.get(url) ?? new Set()).add(socket));
  socket.on('close', () => rooms.get(url).delete(socket));
  socket.on('error', () => socket.terminate());
  socket.on('message', (frame) => {
    for (const client of rooms.get(url === '/publish' ? `/${JSON.parse(frame).room}` : url) ?? []) client.send(frame);
  });
});
server.listen(0, '127.0.0.1', () => process.send(server.address().port));
process.on('disconnect', () => process.exit(0));
