// Creates a file in $FAST_PATHS_SEEN for each fast path that this process takes. It tells them from the code of Node.js
// and ws by the stack of a write or a message.
import { EventEmitter } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Socket } from 'node:net';

const finalBinary = 0x82;

function noteUnless(original, path) {
  if (!new Error().stack.includes(original)) writeFileSync(`${process.env.FAST_PATHS_SEEN}/${path}`, '');
}

const { write } = Socket.prototype;
Socket.prototype.write = function (bytes, ...rest) {
  if (this.remotePort !== undefined && Buffer.isBuffer(bytes)) {
    if (bytes.toString('latin1', 0, 12) === 'HTTP/1.1 200') noteUnless('node:_http_outgoing', 'http');
    if (bytes[0] === finalBinary) noteUnless('sendFrame', 'writes-frames');
  }
  return write.call(this, bytes, ...rest);
};

const { emit } = EventEmitter.prototype;
EventEmitter.prototype.emit = function (event, ...values) {
  if (event === 'message' && '_receiver' in this) noteUnless('receiverOnMessage', 'reads-frames');
  return emit.call(this, event, ...values);
};
