// The members of Node's global objects that a custom state machine may use. Each that Node adds must either be listed
// here, or be refused in packages/app-runtime/src/containment/impure-sources.ts. Before allowing a class or namespace, check its
// members too: `Event` and `Intl` hide clocks.

const names = (...lists) => lists.join(' ').trim().split(/\s+/);

/** Their results depend only on their arguments. */
const pureGlobals = `
  AbortController AbortSignal AggregateError Array ArrayBuffer AsyncDisposableStack Atomics BigInt BigInt64Array
  BigUint64Array Blob Boolean Buffer ByteLengthQueuingStrategy CloseEvent CountQueuingStrategy Crypto CryptoKey CustomEvent
  DataView DisposableStack DOMException Error ErrorEvent EvalError EventTarget Float16Array Float32Array Float64Array
  FormData Function Headers Infinity Int8Array Int16Array Int32Array Iterator JSON Map MessageEvent NaN Number Object
  Performance PerformanceMark PerformanceMeasure PerformanceResourceTiming Promise Proxy QuotaExceededError RangeError
  ReferenceError Reflect RegExp Request Response Set SharedArrayBuffer String SuppressedError Symbol SyntaxError
  TextDecoder TextEncoder TypeError Uint8Array Uint8ClampedArray Uint16Array Uint32Array URIError URLPattern
  URLSearchParams WeakMap WeakSet WebAssembly atob btoa clearImmediate clearInterval clearTimeout console decodeURI
  decodeURIComponent encodeURI encodeURIComponent escape eval global globalThis isFinite isNaN parseFloat parseInt
  structuredClone undefined unescape`;
/** They answer only after the command has ended, when nothing can change its outcome. */
const laterGlobals = `
  BroadcastChannel CompressionStream DecompressionStream EventSource FinalizationRegistry MessageChannel MessagePort
  PerformanceObserver PerformanceObserverEntryList ReadableByteStreamController ReadableStream ReadableStreamBYOBReader
  ReadableStreamBYOBRequest ReadableStreamDefaultController ReadableStreamDefaultReader SubtleCrypto TextDecoderStream
  TextEncoderStream TransformStream TransformStreamDefaultController WebSocket WritableStream
  WritableStreamDefaultController WritableStreamDefaultWriter queueMicrotask setImmediate`;
/** They read the environment, files or variables outside the state, which the guide leaves to the application. */
const outsideGlobals = 'Navigator Storage WeakRef localStorage navigator sessionStorage';
/** Some of their members or uses are refused. */
const mixedGlobals = 'Date Event File Intl Math PerformanceEntry Temporal URL crypto performance process';

const pureCrypto = `
  Certificate Cipher Cipheriv Decipher Decipheriv Hash Hmac Verify X509Certificate argon2Sync checkPrimeSync constants
  createCipher createCipheriv createDecipher createDecipheriv createDiffieHellmanGroup createECDH createHash createHmac
  createMac createPrivateKey createPublicKey createSecretKey createSign createVerify decapsulate diffieHellman
  getDiffieHellman hash hkdfSync parsePKCS12 pbkdf2Sync privateDecrypt privateEncrypt publicDecrypt scryptSync
  timingSafeEqual verify`;
const laterCrypto = 'argon2 checkPrime generateKey generateKeyPair generatePrime hkdf pbkdf2 scrypt subtle';
const outsideCrypto =
  'fips getCipherInfo getCiphers getCurves getFips getHashes getMacs secureHeapUsed setEngine setFips';
/** Released machines may log these. */
const processUsage = 'availableMemory cpuUsage memoryUsage resourceUsage threadCpuUsage';
/** `getRandomValues` calls that of `webcrypto`. */
const mixedCrypto = 'DiffieHellmanGroup ECDH KeyObject Sign getRandomValues webcrypto';

/** The exits among these are refused separately. */
const processMembers = `
  abort addUncaughtExceptionCaptureCallback allowedNodeEnvironmentFlags arch argv argv0 assert binding chdir config
  constrainedMemory cwd debugPort dlopen domain emitWarning env execArgv execPath execve exit exitCode features finalization
  getActiveResourcesInfo getBuiltinModule getegid geteuid getgid getgroups getuid hasUncaughtExceptionCaptureCallback
  initgroups kill loadEnvFile moduleLoadList nextTick noProcessWarnings openStdin pid platform ppid reallyExit ref release
  report setSourceMapsEnabled setUncaughtExceptionCaptureCallback setegid seteuid setgid setgroups setuid sourceMapsEnabled
  stderr stdin stdout title umask unref version versions`;

/** By the path of their owner. `node:crypto` stands for that module. */
export const allowed = {
  globalThis: names(pureGlobals, laterGlobals, outsideGlobals, mixedGlobals),
  'node:crypto': names(pureCrypto, laterCrypto, outsideCrypto, mixedCrypto),
  crypto: names('subtle'),
  Date: names('UTC parse'),
  Intl: names(`
    Collator DateTimeFormat DisplayNames DurationFormat ListFormat Locale NumberFormat PluralRules RelativeTimeFormat
    Segmenter getCanonicalLocales supportedValuesOf`),
  'Intl.DateTimeFormat.prototype': names('formatRange formatRangeToParts resolvedOptions'),
  Math: names(`
    E LN2 LN10 LOG2E LOG10E PI SQRT1_2 SQRT2 abs acos acosh asin asinh atan atan2 atanh cbrt ceil clz32 cos cosh exp expm1
    f16round floor fround hypot imul log log1p log2 log10 max min pow round sign sin sinh sqrt sumPrecise tan tanh trunc`),
  performance: names(`
    clearMarks clearMeasures clearResourceTimings mark markResourceTiming measure onresourcetimingbufferfull
    setResourceTimingBufferSize timerify`),
  'PerformanceEntry.prototype': names('entryType toJSON'),
  process: names(processUsage, processMembers),
  Temporal: names(`
    Calendar Duration Instant Now PlainDate PlainDateTime PlainMonthDay PlainTime PlainYearMonth TimeZone ZonedDateTime`),
  'Temporal.Now': [],
  URL: names('canParse parse revokeObjectURL'),
};
