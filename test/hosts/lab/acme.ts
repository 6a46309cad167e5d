import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';
import { type AddressesOf, startCaResolver } from './ca-resolver.ts';
import { accepts, home } from './host.ts';
import { run } from './program.ts';

export interface AcmeOptions {
  /** The lifetime of each certificate. Default: 90 days. */
  readonly lifetimeSeconds?: number;
}

export interface Acme {
  /** The URL of the ACME directory. */
  readonly directory: string;
  /** The file with the CA of the directory's own HTTPS. */
  readonly caFile: string;
  /** The root of the issued certificates, which the workstation's Chromium trusts. */
  readonly root: string;
  readonly rootFile: string;
  /** Its `out` lists each request and validation. */
  readonly server: TestProcess;
}

/** Starts pebble. It validates each challenge on port 80 or 443 of one of the name's addresses. */
export async function startPebble(
  { lifetimeSeconds = 90 * 86_400 }: AcmeOptions,
  addressesOf: AddressesOf,
): Promise<Acme> {
  const files = mkdtempSync('/run/lab/acme-');
  const [caFile, privateKey, config, rootFile] = ['ca.pem', 'key.pem', 'pebble.json', 'root.pem'].map((name) =>
    join(files, name),
  );
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=acme.test -addext subjectAltName=DNS:acme.test';
  await run(['openssl', ...request.split(' '), '-keyout', privateKey, '-out', caFile]);
  const pebble = {
    listenAddress: '10.77.0.1:14000',
    managementListenAddress: '10.77.0.1:15000',
    certificate: caFile,
    privateKey,
    httpPort: 80,
    tlsPort: 443,
    certificateValidityPeriod: lifetimeSeconds,
  };
  writeFileSync(config, JSON.stringify({ pebble }));
  const resolver = await startCaResolver(addressesOf);
  const server = new TestProcess('pebble', ['-config', config, '-dnsserver', `127.0.0.1:${resolver.address().port}`], {
    env: { PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0', PEBBLE_WFE_NONCEREJECT: '0' },
  });
  void server.ended.then(() => resolver.close());
  for (const port of [14000, 15000]) await until('pebble listens', () => accepts('10.77.0.1', port));
  const root = await new Promise<string>((resolve, reject) => {
    get('https://acme.test:15000/roots/0', { ca: readFileSync(caFile) }, (body) => resolve(text(body))).on(
      'error',
      reject,
    );
  });
  writeFileSync(rootFile, root);
  const store = join(home, '.pki/nssdb');
  if (mkdirSync(store, { recursive: true })) await run(['certutil', '-d', `sql:${store}`, '-N', '--empty-password']);
  await run(['certutil', '-d', `sql:${store}`, '-A', '-t', 'C,,', '-n', files, '-i', rootFile]);
  return { directory: 'https://acme.test:14000/dir', caFile, root, rootFile, server };
}
