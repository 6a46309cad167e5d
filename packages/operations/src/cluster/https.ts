import { setTimeout as sleep } from 'node:timers/promises';
import { letsEncryptDirectory, type PublicCertificateStatus } from '@kimberlite/node';
import { fail, type StatusDocument } from '@kimberlite/tooling';
import { dropInPath, layout, shippedUnit } from '../hosts/index.ts';
import type { ConfigValues } from '../init/node-config.ts';
import { askPrimary } from '../operate.ts';
import { awaitCertificate } from './certificate-wait.ts';
import type { DraftDirectory } from './draft.ts';
import type { Cluster, Feature, Member, Observation, Run } from './model.ts';
import { changedKeys } from './node-files.ts';
import { specName } from './spec.ts';

const { unit } = layout.node;
/**
 * The file in the cluster's directory that holds a copy of the certificate named by `acme.ca`. With the copy, the
 * directory also works on a workstation that lacks the original.
 */
export const acmeCaName = 'acme-ca.pem';
const withoutDomains = /^0\.[1-5]\./;

/**
 * The runs of `cluster up`, identified by their directory, that must still ask the nodes to renew the certificate.
 * `requests.renewCertificates` is set only for a run's first plan. It is remembered here because the run may make a new
 * plan before it reaches the renewal step.
 */
const renewing = new WeakSet<DraftDirectory>();

/**
 * Whether the member serves a domain, through `domain` in cluster.yaml or through the node's own key `domains`, as
 * after a manual setup.
 */
const hasDomain = ({ spec }: Cluster, member: Member): boolean =>
  spec.domain !== undefined || [spec.settings, member.spec.settings, member.base].some((keys) => 'domains' in keys);

const namesOf = (config: ConfigValues | undefined): readonly string[] => [config?.['domains'] ?? []].flat();

const warnsOfCertificate = (status: StatusDocument | null): boolean =>
  status?.replicas.some(
    (row) => row.reachable && row.warnings?.some(({ code }) => code.startsWith('public-certificate-')),
  ) === true;

const needsCertificate = ({ isNew, status, reached }: Observation): boolean =>
  isNew ||
  warnsOfCertificate(status) ||
  reached.some(
    ({ facts, config }) =>
      facts.config !== null &&
      changedKeys(facts.config, config).some((key) => ['domains', 'acmeDirectory'].includes(key)),
  );

function termsOf(config: ConfigValues): string {
  const { host } = new URL(String(config['acmeDirectory'] ?? letsEncryptDirectory));
  return host.endsWith('.letsencrypt.org')
    ? "Let's Encrypt, accepting its Subscriber Agreement (https://letsencrypt.org/repository/)"
    : `${host}, accepting the terms of service that its ACME directory names`;
}

function waitFor(run: Run, renews: boolean): Promise<void> {
  const ask = async (path: string) => askPrimary(await run.endpoints(), path);
  const ports = {
    messages: run.messages,
    certificate: async () => (await ask('/credentials'))['publicCertificate'] as PublicCertificateStatus | undefined,
    renew: () => ask('/certificate/renew'),
    isEverywhere: async () => !warnsOfCertificate(await run.status()),
    nowMs: Date.now,
    pause: sleep,
  };
  return awaitCertificate(ports, renews);
}

/**
 * Serves `domain` on ports 443 and 80. The nodes order the certificate themselves, so its key never reaches the
 * workstation.
 */
export const https: Feature = {
  prepare({ spec, directory, build, requests, isNew }) {
    if (requests.renewCertificates && !isNew) renewing.add(directory);
    if (spec.domain === undefined) return;
    if (withoutDomains.test(build.version)) {
      const fix = `Choose a later \`version\` in ${specName}, or remove \`domain\`.`;
      throw fail('ConfigInvalid', `Version ${build.version} cannot serve a domain on port 443.`, fix);
    }
    const ca = spec.acme?.ca;
    if (ca === undefined || (!directory.has(ca) && directory.has(acmeCaName))) return;
    const certificates = directory.read(ca).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
    if (certificates === null)
      throw fail(
        'ConfigInvalid',
        `${ca} holds no certificate.`,
        "Set `acme.ca` to the PEM file of the ACME server's CA.",
      );
    const text = `${certificates.join('\n')}\n`;
    if (!directory.has(acmeCaName) || directory.read(acmeCaName) !== text)
      directory.write({ name: acmeCaName, text, isSecret: false });
  },

  settings({ spec: { domain, acme } }) {
    if (domain === undefined) return {};
    return {
      domains: domain,
      ...(acme?.directory !== undefined && { acmeDirectory: acme.directory }),
      ...(acme?.email !== undefined && { acmeEmail: acme.email }),
      ...(acme?.ca !== undefined && { acmeCa: acmeCaName }),
    };
  },

  files(cluster, member) {
    const content = hasDomain(cluster, member) ? shippedUnit('https.conf') : null;
    return [{ path: dropInPath(unit, 'https'), content, group: 'root', mode: 0o644, unit, effect: 'restart' }];
  },

  plan(observation) {
    const { reached, directory } = observation;
    const config = reached[0]?.config ?? {};
    const renews = renewing.has(directory);
    if (namesOf(config).length === 0 || !(renews || needsCertificate(observation))) return [];
    const title = `${renews ? 'renew' : 'obtain'} the certificate for ${namesOf(config).join(', ')} from ${termsOf(config)}`;
    return [{ stage: 'finish', title, apply: (run) => waitFor(run, renewing.delete(directory)) }];
  },
};
