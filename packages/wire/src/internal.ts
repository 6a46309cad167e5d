// `@kimberlite/wire/internal`: what the kernel's adapter needs. Nothing reachable from here may load the adapter.
export { encodeQueryAnswer, packAnswer, tooLarge } from './client/answers.ts';
export {
  type BatchAfter,
  batchesOf,
  type ChangeFeed,
  type ChangeReader,
  type ChangeRouting,
  type ChangesGone,
  type ChangesOnWire,
  type NoticeTo,
  type RoutedSlice,
} from './client/change-feed.ts';
export { encodeChanges } from './client/changes.ts';
export type { ClientMessage } from './client/client-message.ts';
export {
  type AdmissionError,
  type Body,
  chainsOf,
  decodeBody,
  decodeCommands,
  decodeQuery,
  encodeCommands,
  parsed,
  readBinaryQuery,
  readCommands,
  unchained,
} from './client/commands.ts';
export { explainRejection, newestFeature } from './client/missing-feature.ts';
export {
  asHalted,
  cutOutcome,
  decodeOutcomes,
  encodeOutcomes,
  isHaltedReply,
  packedOutcome,
  rewriteReply,
  unpackedOutcome,
} from './client/outcomes.ts';
export { hasCallToken, type QueryCall, readQueryCall } from './client/query-call.ts';
export { cellBytesMax, writeCell } from './compact/cells.ts';
export { isExpandedBody, readExpandedBody } from './compact/expanded-body.ts';
export { queryOfGet } from './compact/key-query.ts';
export { compactMarker, isCompact } from './compact/marker.ts';
export { encodeOutcomeRun } from './compact/outcome-run.ts';
export { Unvalidated } from './compact/request-body.ts';
export { isShaped } from './compact/shaped-calls.ts';
export { pack, unpack, unpackViews } from './encoding/msgpack.ts';
export { packStable } from './encoding/stable-msgpack.ts';
export { sentType } from './legacy/sent-type.ts';
export { encodeVersion1Outcomes } from './legacy/version-1-outcomes.ts';
export { SlabWriter } from './slabs/slab-writer.ts';
export { type WireError, wireError } from './wire-error.ts';
