import { pack } from '../encoding/msgpack.ts';
import { SlabWriter } from './slab-writer.ts';

const writer = new SlabWriter();
/** MessagePack's token for a text with a 32-bit length. */
const text32 = 0xdb;
/** Bytes of that token and the length. */
const textHeaderBytes = 5;
/** Characters of input up to which the slab is faster than msgpackr, which encodes long texts natively. */
const shortLengthMax = 256;

/**
 * Returns an encoder for one caller's calls of a machine's command: MessagePack of `{ type: 'Call', name, input, caller }`.
 * Everything but the input is encoded once.
 */
export function machineCallEncoder(name: string, caller: string): (inputJson: string) => Uint8Array {
  const before = pack(['type', 'Call', 'name', name, 'input']).slice();
  // The list's header becomes that of a map with four members.
  before[0] = 0x84;
  const after = pack(['caller', caller]).slice(1);
  return (inputJson) => {
    if (inputJson.length > shortLengthMax) return pack({ type: 'Call', name, input: inputJson, caller });
    writer.begin(before.length + textHeaderBytes + 3 * inputJson.length + after.length);
    writer.raw(before);
    writer.u8(text32);
    writer.text(inputJson);
    writer.raw(after);
    return writer.finish();
  };
}
