import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import type { Address } from '../src/config/address.ts';

/**
 * A loopback port that refuses connections. It is the local end of a connection, so nothing else takes it meanwhile.
 */
export async function refusingPort(): Promise<{ readonly at: Address; readonly release: () => void }> {
  const server = createServer((far) => far.on('error', () => {})).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const holder = connect((server.address() as AddressInfo).port, '127.0.0.1');
  await once(holder, 'connect');
  const release = (): void => {
    holder.destroy();
    server.close();
  };
  return { at: { host: '127.0.0.1', port: holder.localPort ?? 0 }, release };
}
