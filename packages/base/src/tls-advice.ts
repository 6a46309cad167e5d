/** The fix to suggest for each certificate error, matched by the error code from Node.js or OpenSSL. */
const advice: readonly (readonly [code: RegExp, fix: string])[] = [
  [/ALTNAME/, 'connect by a name that the certificate lists, or issue it for this one'],
  [/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/, "renew the node's certificate, or correct this machine's clock"],
  [
    /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)|CERT_(SIGNATURE_FAILURE|UNTRUSTED)/,
    "this client does not trust the node's CA, which may have been replaced; pass the cluster's current ca.pem as tls.ca to the SDK, or as --ca to the CLI",
  ],
];

/** Describes a refused certificate with its fix. Returns null for any other error. */
export function certificateProblem(error: Error & { readonly code?: unknown }): string | null {
  const fix = advice.find(([code]) => code.test(String(error.code)))?.[1];
  return fix === undefined ? null : `${error.message}; ${fix}`;
}
