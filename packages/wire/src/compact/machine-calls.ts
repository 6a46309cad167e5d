import { pack } from '../encoding/msgpack.ts';
import { SlabWriter } from '../slabs/slab-writer.ts';

const writer = new SlabWriter();
/** MessagePack's token for a text with a 32-bit length. */
const text32 = 0xdb;
/** Bytes of that token and the length. */
const textHeaderBytes = 5;
/**
 * Inputs of up to this many characters are written directly with `SlabWriter`. Longer ones go through msgpackr, whose
 * native text encoding is then faster.
 */
const shortLengthMax = 256;

type InputEncoder = (inputJson: string) => Uint8Array;

/**
 * Returns an encoder of the MessagePack of `{ type, name, input, [member]: value }`. Everything but the input is
 * encoded once.
 */
function inputEncoder(type: string, name: string, member: string, value: string | number): InputEncoder {
  const before = pack(['type', type, 'name', name, 'input']).slice();
  // The list's header becomes that of a map with four members.
  before[0] = 0x84;
  const after = pack([member, value]).slice(1);
  return (inputJson) => {
    if (inputJson.length > shortLengthMax) return pack({ type, name, input: inputJson, [member]: value });
    writer.begin(before.length + textHeaderBytes + 3 * inputJson.length + after.length);
    writer.raw(before);
    writer.u8(text32);
    writer.text(inputJson);
    writer.raw(after);
    return writer.finish();
  };
}

/** Returns an encoder for one caller's calls of a machine's command. */
export const machineCallEncoder = (name: string, caller: string): InputEncoder =>
  inputEncoder('Call', name, 'caller', caller);

/** Returns an encoder for calls of a tenant's mutation that have no idempotency key. */
export const invokeEncoder = (name: string, tenantId: number): InputEncoder =>
  inputEncoder('Invoke', name, 'tenantId', tenantId);
