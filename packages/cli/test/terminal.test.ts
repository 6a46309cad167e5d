import { PassThrough } from 'node:stream';
import picocolors from 'picocolors';
import { expect, it } from 'vitest';
import { escapingTerminal } from '../src/escaping-terminal.ts';
import { drained, processTerminal } from '../src/terminal.ts';

it.each([
  [true, '\r\u001b[K\u001b[31mred\u001b[39m \\u001b[8m\\u000d\\u001b[K 👩‍💻 שלום\n'],
  [false, '\\u000d\\u001b[K\\u001b[31mred\\u001b[39m \\u001b[8m\\u000d\\u001b[K 👩‍💻 שלום\n'],
])(
  'passes colours and a progress redraw only to a terminal, and no other sequence (terminal: %s)',
  (interactive, expected) => {
    const written: string[] = [];
    const colors = picocolors.createColors(interactive);
    const terminal = escapingTerminal({
      ...processTerminal(),
      interactive,
      colors,
      err: (text) => void written.push(text),
    });
    terminal.err('\r\u001b[K\u001b[31mred\u001b[39m \u001b[8m\r\u001b[K 👩‍💻 שלום\n');
    expect(written).toEqual([expected]);
  },
);

it('drained waits for a slow reader each time, and returns when the stream closes', async () => {
  const stream = new PassThrough({ highWaterMark: 1 });
  stream.on('error', () => undefined);
  const listeners = stream.eventNames().length;
  for (let i = 0; i < 3; i++) {
    expect(stream.write('more than there is room for')).toBe(false);
    const caughtUp = drained(stream);
    stream.read();
    await caughtUp;
  }
  expect(stream.eventNames()).toHaveLength(listeners);
  stream.write('more');
  const left = drained(stream);
  stream.destroy(new Error('write EPIPE'));
  await left;
});
