import { describeError } from './socket.ts';

/** By the error codes of Node.js and OpenSSL. */
const advice: readonly (readonly [code: RegExp, fix: string])[] = [
  [/ALTNAME/, 'connect by a name that the certificate lists, or issue it for this one'],
  [/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/, "renew the node's certificate, or correct this machine's clock"],
  [
    /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)|CERT_(SIGNATURE_FAILURE|UNTRUSTED)/,
    "pass this cluster's ca.pem as tls.ca to the SDK, or as --ca to the CLI",
  ],
];

/** Describes a socket error, with the fix if it comes from TLS. */
export function describeDialError(error: Error & { readonly code?: string }): string {
  if (/wrong version number|packet length too long/.test(error.message)) {
    return 'the port does not use TLS; connect with ws://, or give the node a certificate';
  }
  const fix = advice.find(([code]) => code.test(error.code ?? ''))?.[1];
  return fix === undefined ? describeError(error) : `${error.message}; ${fix}`;
}
