import crypto, { KeyObject } from 'node:crypto';
import os from 'node:os';

// The clocks and sources of randomness that synchronous code finds among Node's globals and in `node:crypto`. A custom
// state machine may not use these, and a live query that draws from a random one is not shared. A test compares this
// list with the running Node. The process's use of memory and CPU is not listed, because released machines may log it.

/** `effect` is a timer or request, which each replica would repeat. */
export type Impurity = 'clock' | 'random' | 'effect';

export interface ImpureSource {
  readonly owner: object;
  readonly name: string;
  /** How messages name it, such as `crypto.randomUUID()`. */
  readonly label: string;
  readonly impurity: Impurity;
  /** Whether this use of it is impure. If absent, every use is. */
  readonly when?: (args: readonly unknown[], self: unknown) => boolean;
}

type When = NonNullable<ImpureSource['when']>;
type Callable = (...args: unknown[]) => unknown;
/** Replaces a member of a global object. */
export type Define = (owner: object, name: string, descriptor: PropertyDescriptor) => void;

const field = (value: unknown, name: string): unknown => Reflect.get(Object(value), name);
const hasNoDate: When = ([date]) => date === undefined;
const hasNoCallback: When = (args) => typeof args.at(-1) !== 'function';
const generatesPrime: When = ([primeOrLength]) => typeof primeOrLength === 'number';
const padsRandomly: When = ([key]) => field(key, 'padding') !== crypto.constants.RSA_NO_PADDING;
const encryptsKey: When = ([options]) => field(options, 'cipher') !== undefined;

const hasNoPrivateKey: When = (_, exchange) => {
  try {
    (exchange as crypto.DiffieHellman).getPrivateKey();
    return false;
  } catch {
    return true;
  }
};

/** The type of a private key in any form that `sign` takes. Undefined if it is invalid, which `sign` then reports. */
function keyTypeOf(given: unknown): string | undefined {
  const key = field(given, 'key') ?? given;
  try {
    if (key instanceof KeyObject) return key.asymmetricKeyType;
    if (field(key, 'algorithm') !== undefined) return KeyObject.from(key as never).asymmetricKeyType;
    return crypto.createPrivateKey(given as string).asymmetricKeyType;
  } catch {
    return undefined;
  }
}

/** Only EdDSA, and RSA without a salt, give the same signature each time. */
function signsRandomly(key: unknown): boolean {
  const type = keyTypeOf(key);
  if (type === undefined || type === 'ed25519' || type === 'ed448') return false;
  if (type === 'rsa' && field(key, 'padding') !== crypto.constants.RSA_PKCS1_PSS_PADDING) return false;
  return !type.startsWith('rsa') || field(key, 'saltLength') !== 0;
}

let privateKeyPrototype: object | undefined;

/** Node does not export the class of private keys, so this makes one. */
function findPrivateKeyPrototype(): object | undefined {
  const key = Buffer.from(`302e020100300506032b657004220420${'00'.repeat(32)}`, 'hex');
  try {
    return (privateKeyPrototype ??= Object.getPrototypeOf(
      crypto.createPrivateKey({ key, format: 'der', type: 'pkcs8' }),
    ));
  } catch {
    // OpenSSL may be configured without Ed25519.
    return undefined;
  }
}

/** Returns a function that lists those of an owner's members that this Node has. */
function lister(impurity: Impurity) {
  return (owner: unknown, label: string, names: readonly string[], when?: When): ImpureSource[] => {
    const object: object = Object(owner);
    return names
      .filter((name) => name in object)
      .map((name) => ({ owner: object, name, label: label.replace('*', name), impurity, ...(when && { when }) }));
  };
}

const prototypeOf = (name: string): unknown => field(field(globalThis, name), 'prototype');

function clockSources(): ImpureSource[] {
  const of = lister('clock');
  const now = field(field(globalThis, 'Temporal'), 'Now');
  return [
    ...of(Date, 'Date.*()', ['now']),
    ...of(now, 'Temporal.Now.*()', Object.getOwnPropertyNames(now ?? {})),
    ...of(Intl.DateTimeFormat.prototype, 'DateTimeFormat.*() without a date', ['format', 'formatToParts'], hasNoDate),
    ...of(performance, 'performance.*()', ['now', 'toJSON', 'eventLoopUtilization']),
    ...of(performance, 'performance.*()', ['getEntries', 'getEntriesByName', 'getEntriesByType']),
    ...of(performance, 'performance.*', ['timeOrigin', 'nodeTiming']),
    ...of(prototypeOf('PerformanceEntry'), 'PerformanceEntry.*', ['startTime', 'duration']),
    ...of(prototypeOf('Event'), 'Event.*', ['timeStamp']),
    ...of(process.hrtime, 'process.hrtime.*()', ['bigint']),
    ...of(process, 'process.*()', ['hrtime', 'uptime']),
    ...of(os, 'os.*()', ['uptime']),
  ];
}

/** The sources of random values, apart from `Math.random`. */
export function randomSources(): ImpureSource[] {
  const of = lister('random');
  const draws = Object.keys(crypto).filter((name) => name.startsWith('random'));
  const exchanges = [crypto.DiffieHellman, crypto.DiffieHellmanGroup];
  return [
    ...of(Object.getPrototypeOf(crypto.webcrypto), 'crypto.*()', ['getRandomValues', 'randomUUID']),
    ...of(crypto, 'crypto.*()', [...draws, 'prng', 'pseudoRandomBytes', 'rng']),
    ...of(crypto, 'crypto.*()', ['generateKeySync', 'generateKeyPairSync', 'generatePrimeSync']),
    ...of(crypto, 'crypto.*()', ['encapsulate'], hasNoCallback),
    ...of(crypto, 'crypto.*() with a length', ['createDiffieHellman', 'DiffieHellman'], generatesPrime),
    ...of(crypto, 'crypto.*() with padding', ['publicEncrypt'], padsRandomly),
    ...of(crypto, 'crypto.*() with this key', ['sign'], (args) => hasNoCallback(args, null) && signsRandomly(args[2])),
    ...of(crypto.Sign.prototype, 'Sign.*() with this key', ['sign'], ([key]) => signsRandomly(key)),
    ...of(crypto.ECDH.prototype, 'ECDH.*()', ['generateKeys']),
    ...exchanges.flatMap(({ prototype }) => of(prototype, 'DiffieHellman.*()', ['generateKeys'], hasNoPrivateKey)),
    ...of(findPrivateKeyPrototype(), 'KeyObject.*() with a cipher', ['export'], encryptsKey),
    ...of(URL, 'URL.*()', ['createObjectURL']),
  ];
}

/** Reads the globals on each call, because a test may have replaced them. */
export const impureSources = (): ImpureSource[] => [
  ...clockSources(),
  ...lister('random')(Math, 'Math.*()', ['random']),
  ...randomSources(),
  ...lister('effect')(globalThis, '*()', ['setTimeout', 'setInterval', 'fetch']),
];

/** Replaces a member for good. An inherited one is shadowed. */
export const define: Define = (owner, name, descriptor) =>
  void Reflect.defineProperty(
    owner,
    name,
    Object.hasOwn(owner, name) ? descriptor : { configurable: true, ...descriptor },
  );

/** The descriptor of a property, wherever on the prototype chain it is. */
function describe(owner: object | null, name: string): PropertyDescriptor {
  if (owner === null) return {};
  return Object.getOwnPropertyDescriptor(owner, name) ?? describe(Object.getPrototypeOf(owner), name);
}

/** Makes each impure use of a source call `onUse` first. `isActive` spares other code the cost of `when`. */
export function watchSource(replace: Define, source: ImpureSource, isActive: () => boolean, onUse: () => void): void {
  const { owner, name, when } = source;
  const note = (args: readonly unknown[], self: unknown): void => {
    if (isActive() && (when === undefined || when(args, self))) onUse();
  };
  const watched = (original: Callable): Callable =>
    new Proxy(original, {
      apply: (target, self, args) => (note(args, self), Reflect.apply(target, self, args)),
      construct: (target, args, newTarget) => (note(args, undefined), Reflect.construct(target, args, newTarget)),
    });
  const { get, set, value } = describe(owner, name);
  // Node defines some functions lazily, by a getter with a setter.
  const original: unknown = get !== undefined && set !== undefined ? Reflect.get(owner, name) : value;
  if (typeof original === 'function')
    return replace(owner, name, { value: watched(original as Callable), writable: true });
  if (get === undefined && original === undefined) return;
  if (get === undefined) return replace(owner, name, { get: watched(() => original) });
  // A getter with a condition returns a bound method, as that of `format` does.
  if (when === undefined) return replace(owner, name, { get: watched(get) });
  replace(owner, name, { get: new Proxy(get, { apply: (target, self) => watched(Reflect.apply(target, self, [])) }) });
}
