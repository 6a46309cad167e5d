// A process that checks the purity guard against the Node that runs it. Its argument is `lasting` or `temporary`. It
// prints its findings as JSON, in which every list should be empty.
import nodeCrypto from 'node:crypto';
import { EventEmitter } from 'node:events';
import os from 'node:os';
import { features } from '../../../packages/base/dist/index.js';
import { impureSources } from '../../../packages/app-runtime/dist/containment/impure-sources.js';
import { guard, installPurityGuard, temporaryGuard } from '../../../packages/node/dist/machine/purity-guard.js';
import { allowed } from './allowed-globals.mjs';

const generic = [Object, Function, EventEmitter, EventTarget].map(({ prototype }) => prototype);
const isGeneric = (name) => /^(_.*|constructor|length|name|prototype)$/.test(name);
const chainOf = (object) =>
  !object || generic.includes(object) ? [] : [object, ...chainOf(Object.getPrototypeOf(object))];
const ownerAt = (path) =>
  path === 'node:crypto' ? nodeCrypto : path.split('.').reduce((owner, name) => owner?.[name], globalThis);

const sources = impureSources();
const unclassified = Object.entries(allowed).flatMap(([path, names]) => {
  const chain = chainOf(ownerAt(path));
  const refused = sources.filter(({ owner }) => chain.includes(owner)).map(({ name }) => name);
  return chain
    .flatMap((object) => Object.getOwnPropertyNames(object))
    .filter((name) => !isGeneric(name) && !names.includes(name) && !refused.includes(name))
    .map((name) => `${path}.${name}`);
});

const { constants, createSign, generateKeyPairSync } = nodeCrypto;
const data = Buffer.alloc(128, 1);
const ec = generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
const ed = generateKeyPairSync('ed25519').privateKey;
const rsa = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey;
const pem = (key, options) => key.export({ format: 'pem', type: 'pkcs8', ...options });
const pss = { key: rsa, padding: constants.RSA_PKCS1_PSS_PADDING };
const dates = new Intl.DateTimeFormat('en', { timeZone: 'UTC' });
const prime = nodeCrypto.getDiffieHellman('modp14').getPrime();
const { Temporal } = globalThis;
const ifPresent = (value, uses) => (value === undefined ? [] : uses);

/** Every protocol version refuses these. */
const common = [
  () => Date.now(),
  () => new Date(),
  () => performance.now(),
  () => process.hrtime(),
  () => process.hrtime.bigint(),
  () => process.uptime(),
  () => Math.random(),
  () => crypto.randomUUID(),
  () => crypto.getRandomValues(new Uint8Array(1)),
  () => nodeCrypto.getRandomValues(new Uint8Array(1)),
  () => nodeCrypto.webcrypto.randomUUID(),
  () => nodeCrypto.randomBytes(1),
  () => nodeCrypto.randomFillSync(new Uint8Array(1)),
  () => nodeCrypto.randomInt(2),
  () => nodeCrypto.randomUUID(),
  () => setTimeout(() => {}),
  () => clearInterval(setInterval(() => {})),
  () => fetch('data:,'),
];

const further = [
  ...ifPresent(nodeCrypto.randomUUIDv7, [() => nodeCrypto.randomUUIDv7()]),
  ...ifPresent(Temporal, [() => Temporal.Now.instant(), () => Temporal.Now.plainDateISO()]),
  () => dates.format(),
  () => dates.formatToParts(),
  () => performance.timeOrigin,
  () => performance.nodeTiming.duration,
  () => performance.mark('read').startTime,
  () => JSON.stringify(performance.measure('read')),
  () => performance.getEntries(),
  () => new Event('made').timeStamp,
  () => new File([], 'made').lastModified,
  () => URL.createObjectURL(new Blob([])),
  () => os.uptime(),
  () => nodeCrypto.pseudoRandomBytes(1),
  () => nodeCrypto.randomFill(new Uint8Array(1), () => {}),
  () => nodeCrypto.generateKeySync('aes', { length: 128 }),
  () => nodeCrypto.generateKeyPairSync('ed25519'),
  () => nodeCrypto.generatePrimeSync(16),
  () => nodeCrypto.createECDH('prime256v1').generateKeys(),
  () => nodeCrypto.createDiffieHellman(prime).generateKeys(),
  () => nodeCrypto.getDiffieHellman('modp14').generateKeys(),
  () => nodeCrypto.publicEncrypt(rsa, data.subarray(0, 8)),
  () => nodeCrypto.sign('sha256', data, ec),
  () => nodeCrypto.sign('sha256', data, pem(ec)),
  () => nodeCrypto.sign('sha256', data, pss),
  () =>
    createSign('sha256')
      .update(data)
      .sign({ key: pem(ec) }),
  () => pem(ed, { cipher: 'aes-128-cbc', passphrase: 'secret' }),
];

function keyFromSecret() {
  const exchange = nodeCrypto.createDiffieHellman(prime);
  exchange.setPrivateKey(data);
  return exchange.generateKeys();
}

/** Each gives the same result on every run. */
const deterministic = [
  ...ifPresent(Temporal, [() => Temporal.Instant.fromEpochMilliseconds(5).add({ hours: 1 })]),
  () => [new Date(5).toLocaleString('en'), new Date(5).constructor === Date],
  () => [dates.format(5), dates.formatToParts(5), [5].map(dates.format)],
  () => [performance.mark('profiled').name, performance.measure('profiled', 'profiled').name],
  () => new EventTarget().dispatchEvent(new Event('sent')),
  () => [new File(['text'], 'made').size, new File([], 'made', { lastModified: 5 }).lastModified],
  () => [new File([], 'made').constructor === File, new File([], 'made') instanceof Blob],
  () => nodeCrypto.createHmac('sha256', 'key').update(data).digest(),
  () => [nodeCrypto.sign(null, data, ed), nodeCrypto.sign(null, data, pem(ed))],
  () => [nodeCrypto.sign('sha256', data, rsa), nodeCrypto.sign('sha256', data, { ...pss, saltLength: 0 })],
  () => createSign('sha256').update(data).sign(pem(rsa)),
  () => nodeCrypto.publicEncrypt({ key: rsa, padding: constants.RSA_NO_PADDING }, data),
  () => new nodeCrypto.DiffieHellman(prime) instanceof nodeCrypto.DiffieHellman,
  keyFromSecret,
  () => [typeof process.memoryUsage().rss, typeof process.cpuUsage().user],
  () => [setImmediate(() => {}).hasRef(), queueMicrotask(() => {}), structuredClone(new URL('http://a/').host)],
];
const expected = deterministic.map((use) => JSON.stringify(use()));

if (process.argv[2] === 'lasting') installPurityGuard();
const guarded = process.argv[2] === 'lasting' ? guard : temporaryGuard;
const before = features['whole-purity-guard'] - 1;

function isRefused(use, version) {
  try {
    guarded(use, version);
    return false;
  } catch (error) {
    if (!error.message.includes('is not deterministic')) throw error;
    return true;
  }
}

const findings = {
  unclassified,
  accepted: [...common, ...further].filter((use) => !isRefused(use)),
  acceptedInOldOps: common.filter((use) => !isRefused(use, before)),
  refusedInOldOps: further.filter((use) => isRefused(use, before)),
  changed: deterministic.filter((use, i) => isRefused(use) || JSON.stringify(guarded(use)) !== expected[i]),
};
// Outside the guard, everything still works.
for (const use of [...common, ...further]) use();
console.log(JSON.stringify(findings, (_, value) => (typeof value === 'function' ? String(value) : value)));
