import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';

export type AddressesOf = (name: string) => readonly string[];

const headerBytes = 12;
const queriesPerValidation = 3;

/**
 * The DNS server that pebble asks. Pebble validates a challenge three times, each at the first address of a new answer,
 * so with dnsmasq's rotation it would always meet a dead host. This server gives each challenge the name's next
 * address.
 */
export async function startCaResolver(addressesOf: AddressesOf): Promise<Socket> {
  const queries = new Map<string, number>();
  const next = (name: string): string | undefined => {
    const [count, addresses] = [queries.get(name) ?? 0, addressesOf(name)];
    queries.set(name, count + 1);
    return addresses[Math.floor(count / queriesPerValidation) % addresses.length];
  };
  const server = createSocket('udp4', (query, from) => {
    const labels: string[] = [];
    let at = headerBytes;
    for (; query[at] > 0; at += query[at] + 1) labels.push(query.toString('latin1', at + 1, at + 1 + query[at]));
    const wantsIpv4 = query.readUInt16BE(at + 1) === 1;
    const address = wantsIpv4 ? next(labels.join('.')) : undefined;
    const header = [query[0], query[1], 0x81, 0x80, 0, 1, 0, address ? 1 : 0, 0, 0, 0, 0];
    const record = address ? [0xc0, headerBytes, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...address.split('.').map(Number)] : [];
    server.send(Buffer.from([...header, ...query.subarray(headerBytes, at + 5), ...record]), from.port, from.address);
  });
  await once(server.bind(0, '127.0.0.1'), 'listening');
  return server;
}
