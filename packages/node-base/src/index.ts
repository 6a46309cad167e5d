export {
  type Answer,
  errorAnswer,
  type ErrorReport,
  jsonAnswer,
  lengthOf,
  notApplied,
  refusal,
  reportOf,
  retryHeaders,
  statusOf,
  stoppingMessage,
} from './answers.ts';
export { bodyBytesMax } from './body-limit.ts';
export { hasName } from './certificate-name.ts';
export { decodeNatively, nodeCrc32, nodeDecodeText, nodeHasher } from './checksums.ts';
export { collectAtOnce, collectYoung } from './collect.ts';
export { bucketBoundsUs, Durations } from './durations.ts';
export { decodeLazily, resultBytesOf } from './encoded-answer.ts';
export { expire } from './expire.ts';
export { heapFlags, oldSpaceLimitBytes } from './heap-limit.ts';
export { defaultCacheBytes, memoryLimitBytes } from './memory-limit.ts';
export { Slots } from './slots.ts';
export { StartError } from './start-error.ts';
export { decodeTextFile } from './text-file.ts';
export { truncateUtf8 } from './truncate-utf8.ts';
export { WriteBuffer } from './write-buffer.ts';
