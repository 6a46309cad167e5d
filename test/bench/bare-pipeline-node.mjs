// One process of the bare pipeline: what Node, ws and msgpackr can do with batching and a synced quorum of three. It
// has no protocol, checksums or sessions, and its backups apply nothing. The primary answers reads without a quorum.
//
//   node test/bench/bare-pipeline-node.mjs --file log [--backups ws://…,ws://…]
//
// With --backups it is the primary. It sends its URL to the parent process once it serves.
import { once } from 'node:events';
import { fdatasync, fsyncSync, openSync, write, writeSync } from 'node:fs';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { packr, WebSocket, WebSocketServer } from './bare-pipeline-libraries.mjs';

const options = readArguments({ file: '', backups: '' });
/** The log is a ring of preallocated bytes. */
const logBytes = 256 << 20;
const batchCallsMax = 512;
const batchesInFlightMax = 4;
const quorum = 2;
const opBytes = 4;

const append = openLog(options.file);
const server = new WebSocketServer({ host: '127.0.0.1', port: 0, perMessageDeflate: false });
await once(server, 'listening');
if (options.backups === '') serveAsBackup();
else serveAsPrimary(await Promise.all(options.backups.split(',').map(dial)));
process.on('disconnect', () => process.exit());
process.send(`ws://127.0.0.1:${server.address().port}`);

/** Returns a function that appends bytes and calls back once they are synced. */
function openLog(file) {
  const fd = openSync(file, 'w');
  const zeros = Buffer.alloc(1 << 20);
  for (let at = 0; at < logBytes; at += zeros.length) writeSync(fd, zeros);
  fsyncSync(fd);
  let end = 0;
  const orThrow = (next) => (error) => {
    if (error !== null) throw error;
    next();
  };
  return (bytes, done) => {
    const at = end + bytes.length > logBytes ? 0 : end;
    end = at + bytes.length;
    const sync = () => fdatasync(fd, orThrow(done));
    write(fd, bytes, 0, bytes.length, at, orThrow(sync));
  };
}

async function dial(url) {
  const socket = new WebSocket(url, { perMessageDeflate: false });
  await once(socket, 'open');
  return socket;
}

function serveAsBackup() {
  server.on('connection', (socket) => {
    socket.on('message', (batch) => append(batch, () => socket.send(batch.subarray(0, opBytes))));
  });
}

/** A call is `[number, key, value]`, without the value for a read. Its answer is `[number, op or value]`. */
function serveAsPrimary(backups) {
  const values = new Map();
  const queue = [];
  const inFlight = new Map();
  let head = 0;

  function replicate() {
    while (queue.length > 0 && inFlight.size < batchesInFlightMax) {
      const op = ++head;
      const writes = queue.splice(0, batchCallsMax);
      const body = packr.pack(writes.map(({ call }) => call));
      const batch = Buffer.allocUnsafe(opBytes + body.length);
      batch.writeUInt32LE(op);
      body.copy(batch, opBytes);
      inFlight.set(op, { acks: 0, writes });
      for (const backup of backups) backup.send(batch);
      append(batch, () => acknowledge(op));
    }
  }

  function acknowledge(op) {
    const batch = inFlight.get(op);
    if (batch === undefined || ++batch.acks < quorum) return;
    inFlight.delete(op);
    const answers = new Map();
    for (const { socket, call } of batch.writes) {
      values.set(call[1], call[2]);
      if (!answers.has(socket)) answers.set(socket, []);
      answers.get(socket).push([call[0], op]);
    }
    for (const [socket, own] of answers) socket.send(packr.pack(own));
    setImmediate(replicate);
  }

  function receive(socket, calls) {
    const answers = [];
    for (const call of calls) {
      if (call.length > 2) queue.push({ socket, call });
      else answers.push([call[0], values.get(call[1]) ?? null]);
    }
    if (answers.length > 0) socket.send(packr.pack(answers));
    replicate();
  }

  for (const backup of backups) backup.on('message', (ack) => acknowledge(ack.readUInt32LE()));
  server.on('connection', (socket) => socket.on('message', (frame) => receive(socket, packr.unpack(frame))));
}
