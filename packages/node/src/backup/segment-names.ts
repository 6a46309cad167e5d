import type { IncomingMessage } from 'node:http';
import type { Checksum } from '@kimberlite/base';
import { segmentNamesMax } from './protocol.ts';

const nameLength = 32;

/** The names in the body of a request for segments, or null if it is invalid. The admin port limits the time to send it. */
export async function readSegmentNames(request: IncomingMessage): Promise<readonly Checksum[] | null> {
  const lengthMax = segmentNamesMax * nameLength;
  let text = '';
  // Leaving the loop early would close the connection before the refusal is sent.
  for await (const chunk of request) if (text.length <= lengthMax) text += (chunk as Buffer).toString('latin1');
  if (text.length > lengthMax || text.length % nameLength !== 0 || !/^[\da-f]+$/.test(text)) return null;
  return Array.from(
    { length: text.length / nameLength },
    (_, i) => text.slice(i * nameLength, (i + 1) * nameLength) as Checksum,
  );
}
