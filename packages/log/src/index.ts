export { type LogMark, logMarks } from './coverage.ts';
export type * from './disk.ts';
export { type FormatOptions, formatLog } from './format-log.ts';
export type { HeaderRecord } from './format/header-record.ts';
export { type LogReader, openLogReader } from './reader.ts';
export {
  type InspectOptions,
  inspectOp,
  inspectSuperblock,
  listLog,
  type OpInspection,
  type SuperblockInspection,
} from './integrity/inspect.ts';
export {
  checkpointFile,
  defaultGeometry,
  fileName,
  type Geometry,
  type Location,
  type LogIdentity,
} from './format/layout.ts';
export type { Log, PackSpace } from './log.ts';
export type { LogHold } from './trimmed-files.ts';
export type { TrimmedRead } from './read-trimmed.ts';
export type { LogError } from './log-error.ts';
export { type OpenedLog, type OpenOptions, openLog } from './recovery/open.ts';
export { parseScrubPosition, type ScrubPosition } from './integrity/scrub-position.ts';
export type { Found, ScrubStep } from './integrity/scrub-step.ts';
export { recoverLog, type SlotSource, type Wanted } from './recovery/recovery.ts';
export { type Superblock, type SuperblockCopy, superblockPayloadBytesMax, type Trim } from './format/superblock.ts';
export {
  type CheckpointInspection,
  type CheckpointProblem,
  inspectCheckpoints,
} from './integrity/verify-checkpoints.ts';
export { type LogProblem, type VerifyOptions, type VerifyReport, verifyLog } from './integrity/verify.ts';
export type { OpInView } from './write/log-file-ages.ts';
export { isTrimmed, packFile, parseFileName } from './format/layout.ts';
export { listPack, type PackedSegment } from './format/pack-file.ts';
export type { PackOptions } from './packs/load-pack.ts';
export { openPackReader, openPackStore, type PackStoreOptions } from './packs/open-packs.ts';
export type * from './packs/segment-store.ts';
