import { isIP, SocketAddress } from 'node:net';

// Parses the header of the PROXY protocol, with which a TCP balancer names its caller before it passes on the caller's
// bytes. Version 1 is a line of text, and version 2 is binary. haproxy's proxy-protocol.txt specifies both.

export type ProxyHeader =
  /** The connection begins with something else. */
  | { readonly kind: 'absent' }
  /** Parse again once the connection has sent `bytes` in all. */
  | { readonly kind: 'partial'; readonly bytes: number }
  | { readonly kind: 'invalid'; readonly why: string }
  /**
   * `address` is null for the proxy's own connection, such as a health check, and for a caller without an IP address.
   */
  | { readonly kind: 'complete'; readonly bytes: number; readonly address: string | null };

const textSignature = Buffer.from('PROXY ');
const binarySignature = Buffer.from('\r\n\r\n\0\r\nQUIT\n');
/** The specification's longest line, including its end. */
const lineBytesMax = 107;
/** The signature, the version and command, the family and transport, and the length of the rest. */
const fixedBytes = 16;
const commands = { local: 0x20, proxy: 0x21 } as const;
const families = { ipv4: 1, ipv6: 2, last: 3 } as const;
const lastTransport = 2;

const invalid = (why: string): ProxyHeader => ({ kind: 'invalid', why });
const isPort = (text: string): boolean => /^\d{1,5}$/.test(text) && Number(text) <= 65_535;

function parseText(start: Buffer): ProxyHeader {
  const end = start.subarray(0, lineBytesMax).indexOf('\r\n');
  if (end < 0 && start.length < lineBytesMax) return { kind: 'partial', bytes: start.length + 1 };
  if (end < 0) return invalid(`its line is longer than ${lineBytesMax} bytes`);
  const bytes = end + 2;
  const [, protocol, source = '', destination = '', ...ports] = start.toString('latin1', 0, end).split(' ');
  if (protocol === 'UNKNOWN') return { kind: 'complete', bytes, address: null };
  if (protocol !== 'TCP4' && protocol !== 'TCP6') return invalid('its protocol is not TCP4, TCP6 or UNKNOWN');
  // Do not require both addresses to be of one IP family. A proxy behind another proxy can name an IPv6 caller and its
  // own IPv4 address.
  if (isIP(source) === 0 || isIP(destination) === 0 || ports.length !== 2 || !ports.every(isPort))
    return invalid('it does not have two addresses and two ports');
  return { kind: 'complete', bytes, address: source };
}

function formatIp(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.');
  const address = bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:');
  // Normalize the address, so that an IPv4-mapped one appears as `::ffff:192.0.2.1`.
  return new SocketAddress({ address, family: 'ipv6' }).address;
}

function parseBinary(start: Buffer): ProxyHeader {
  if (start.length < fixedBytes) return { kind: 'partial', bytes: fixedBytes };
  const command = start.readUInt8(12);
  if (command !== commands.local && command !== commands.proxy) return invalid('its version or command is unknown');
  const bytes = fixedBytes + start.readUInt16BE(14);
  if (start.length < bytes) return { kind: 'partial', bytes };
  if (command === commands.local) return { kind: 'complete', bytes, address: null };
  const family = start.readUInt8(13) >> 4;
  const transport = start.readUInt8(13) & 0xf;
  if (family > families.last || transport > lastTransport) return invalid('its family or transport is unknown');
  if (family !== families.ipv4 && family !== families.ipv6) return { kind: 'complete', bytes, address: null };
  const addressBytes = family === families.ipv4 ? 4 : 16;
  // Extensions may follow the ports, and are skipped.
  if (bytes < fixedBytes + 2 * (addressBytes + 2)) return invalid('it does not have two addresses and two ports');
  return { kind: 'complete', bytes, address: formatIp(start.subarray(fixedBytes, fixedBytes + addressBytes)) };
}

const mayBegin = (start: Buffer, signature: Buffer): boolean =>
  signature.every((byte, at) => at >= start.length || start[at] === byte);

/**
 * Parses the PROXY header, if any, in `start`, the bytes that a connection has sent so far. The header cannot be
 * confused with the start of an HTTP request or a TLS handshake.
 */
export function parseProxyHeader(start: Buffer): ProxyHeader {
  if (mayBegin(start, textSignature)) return parseText(start);
  if (!mayBegin(start, binarySignature)) return { kind: 'absent' };
  return start.length < binarySignature.length ? { kind: 'partial', bytes: start.length + 1 } : parseBinary(start);
}
