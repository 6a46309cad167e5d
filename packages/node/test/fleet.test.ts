import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createAuthority, issueCertificate } from '@kimberlite/auth/certificates';
import fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Kernel } from '../../kernel/test/kernel.ts';
import { Fleet, proofHeader } from '../src/fleet/fleet.ts';
import { formatForwarded, forwardedHeader, forwardedOf } from '../src/fleet/forwarded.ts';
import { createProof } from '../src/fleet/node-proof.ts';
import { RequestForwarder } from '../src/fleet/request-forwarder.ts';
import { formatSource, forwardedSource, relaySource, sourceHeader } from '../src/network/client/source.ts';
import { CallTokenChecker } from '../src/client-port/call-token-checker.ts';
import { runCaller } from '@kimberlite/functions/runtime';
import { ownRelayKey, vouchFor } from '../src/fleet/relay.ts';

const internalToken = (tenantId, caller, holder) =>
  vouchFor(runCaller({ job: { tenantId, caller }, holder }), tenantId);

const [source, target, other] = ['a', 'b', 'c'].map((digit) => digit.repeat(32));
const shared = await createAuthority({ name: 'fleet' });

async function identityOf(cluster, host = 'elsewhere.test', authority = shared) {
  const { cert, key } = await issueCertificate({ authority, cluster, hosts: [host] });
  return {
    chain: [new X509Certificate(cert)],
    key: createPrivateKey(key),
    trusted: [new X509Certificate(authority.cert)],
  };
}

const [own, sender] = [await identityOf(target), await identityOf(source)];
const kernel = Object.assign(new Kernel(), { version: 4 });
kernel.run({
  type: 'MoveTenant',
  tenantId: 1,
  move: other,
  step: 'receive',
  cluster: source,
  endpoints: ['wss://a.test'],
});

const fleetWith = (config = {}) =>
  new Fleet({
    config: { clusterId: target, authKeys: 'keys.pem', ...config },
    state: () => kernel.state,
    identity: () => own,
    runMsMax: () => 60_000,
  });
const proofBy = (identity, claims = {}) =>
  createProof({ cluster: source, expiresAtMs: Date.now() + 60_000, ...claims }, identity);
const accepts = (proof, config = {}) => fleetWith(config).senderOf({ headers: { [proofHeader]: proof } }) !== null;

it('accepts only a current proof from a node of a cluster that a move names', async () => {
  const [third, sameHost] = [await identityOf(other), await identityOf(other, 'a.test')];
  const refused = {
    unsigned: proofBy(undefined),
    expired: proofBy(sender, { expiresAtMs: Date.now() - 1 }),
    lasting: proofBy(sender, { expiresAtMs: Date.now() + 3_600_000 }),
    otherKey: proofBy({ ...sender, key: third.key }),
    otherName: proofBy(sameHost),
    otherCluster: proofBy(third, { cluster: other }),
    otherAuthority: proofBy(await identityOf(source, 'a.test', await createAuthority({ name: 'fleet' }))),
    changed: proofBy(sender).replace(/^[^.]*/, proofBy(undefined, { relayKey: other })),
  };
  expect(Object.keys(refused).filter((name) => accepts(refused[name]))).toEqual([]);
  expect([accepts(proofBy(sender)), accepts(refused.unsigned, { authKeys: undefined })]).toEqual([true, true]);
  expect([sameHost, third].map((each) => accepts(proofBy(each), { tlsPeerName: 'b.test' }))).toEqual([true, false]);
});

it("takes a visitor's address only with a proof, and ignores malformed headers", () => {
  const addressOf = (proof, forwarded = formatForwarded({ hops: 1, address: '192.0.2.1' })) =>
    forwardedOf({ headers: { [proofHeader]: proof, [forwardedHeader]: forwarded } }, fleetWith())?.address;
  const valid = proofBy(sender);
  expect(addressOf(valid)).toBe('192.0.2.1');
  expect(addressOf(valid, formatForwarded({ hops: 1, address: `relay ${other}` }))).toBeUndefined();
  fc.assert(
    fc.property(fc.string(), fc.nat(valid.length - 20), (text, length) => {
      expect([addressOf(valid.slice(0, length) + text), addressOf(valid, text)]).toEqual([undefined, undefined]);
    }),
  );
});

it('bounds the requests for each other cluster', () => {
  const forwarder = new RequestForwarder({});
  const ends = Array.from({ length: 1_025 }, () => new AbortController());
  const refusals = ends.map(({ signal }) => forwarder.admit({ cluster: source }, signal));
  expect(refusals.filter(Boolean)).toMatchObject([{ retryable: true }]);
  expect(forwarder.admit({ cluster: other }, ends[1].signal)).toBeNull();
  ends[0].abort();
  expect(forwarder.admit({ cluster: source }, ends[1].signal)).toBeNull();
});

it('answers 503 to a call that was overtaken during an aborted move, whose error names no cluster', async () => {
  const moved = { code: 'TenantMoved', message: 'overtaken', retryable: true, outcome: 'not-applied' };
  const given = { moved, request: { headers: {} }, signal: new AbortController().signal, timeoutMs: 100 };
  expect(await new RequestForwarder({ fleet: { recordOf: () => {} } }).forward(given)).toMatchObject({ status: 503 });
});

it("lets another cluster's relay act only for the tenant that it gave up, and only while its runs can last", () => {
  const fleet = fleetWith();
  const arrived = { phase: 'arrived', cluster: source, timestamp: Date.now() * 1000 };
  fleet.recordOf = (tenantId) => (tenantId === 1 ? arrived : undefined);
  const admits = (token, cluster = source) => {
    const via = forwardedSource({ headers: { [sourceHeader]: formatSource(relaySource(ownRelayKey, cluster)) } });
    const check = { tokens: new Set([token]), verdicts: new Map() };
    new CallTokenChecker({}, fleet).check(check, via).next();
    return check.verdicts.get(token).ok;
  };
  const of = (tenantId) => internalToken(tenantId, { id: 'ada', role: 'call', issuer: null });
  expect([admits(of(1)), admits(of(1), other)]).toEqual([true, false]);
  expect(
    [of(2), of('all'), vouchFor({ role: 'admin', tenantId: 1 }), `${ownRelayKey}{`].filter((token) => admits(token)),
  ).toEqual([]);
  onTestFinished(() => void vi.useRealTimers());
  vi.setSystemTime(Date.now() + 600_000);
  expect(admits(of(1))).toBe(false);
});

it.each([undefined, source])("keeps the token of a run's caller, in a call from the cluster %s", (cluster) => {
  const verdictOn = (holder) => {
    const token = internalToken(1, { id: 'ada', role: 'call', issuer: null }, holder);
    const check = { tokens: new Set([token]), verdicts: new Map() };
    new CallTokenChecker({}, { mayActFor: () => true }).check(check, relaySource(ownRelayKey, cluster)).next();
    return check.verdicts.get(token);
  };
  const claims = { subject: 'ada', tokenId: 'one', issuedAtMs: 7, expiresAtMs: Date.now() + 600_000, isPerCall: true };
  const holder = { role: 'call', tenantId: 1, tables: ['page'], issuer: null, ...claims };
  expect(verdictOn(holder)).toMatchObject({ value: { tables: null, internalTables: ['page'], ...claims } });
  expect(verdictOn({ ...holder, subject: null })).toMatchObject({ value: { lacksSubject: true } });
  expect(verdictOn({ ...holder, expiresAtMs: Date.now() })).toMatchObject({ error: { code: 'Unauthenticated' } });
});
