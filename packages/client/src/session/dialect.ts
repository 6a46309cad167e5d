import {
  chainCommand,
  chainPacked,
  compactItemBytesMax,
  createFunctionsCodec,
  createSessionCodec,
  decodeCallResults,
  decodeChanges,
  decodeFunctionAnswer,
  decodeKernelOutcomes,
  decodeOutcomes,
  decodeQueryAnswer,
  joinCommands,
  joinPacked,
} from '@kimberlite/wire/client';
import { functionsVersion, machinesVersion } from './feature-versions.ts';
import { findFeature, lacking, missingWatchFeature, olderWatchLimit } from './missing-feature.ts';
import { VersionRequests } from './version-in-force.ts';

/**
 * What differs between the kinds of client. Sessions take it as a parameter, so that a client without tables leaves
 * their encodings and the kernel's validation out of its bundle.
 */
export interface Dialect {
  /** These two find the feature whose absence caused a rejection. `nodeVersion` is that of the connection. */
  readonly missingOfCall: typeof findFeature;
  readonly missingOfWatch: typeof missingWatchFeature;
  /**
   * This and the next two members are omitted for a client of functions: its nodes are newer, and its calls have one
   * form.
   */
  readonly olderWatchLimit?: typeof olderWatchLimit;
  readonly VersionRequests?: typeof VersionRequests;
  readonly compactBytes?: typeof compactItemBytesMax;
  readonly createCodec: typeof createSessionCodec;
  readonly chain: typeof chainCommand;
  readonly join: typeof joinCommands;
  readonly decodeChanges: typeof decodeChanges;
  readonly decodeOutcomes: typeof decodeOutcomes;
  readonly decodeAnswer: typeof decodeQueryAnswer;
}

export const tableDialect: Dialect = {
  missingOfCall: findFeature,
  missingOfWatch: missingWatchFeature,
  olderWatchLimit,
  VersionRequests,
  compactBytes: compactItemBytesMax,
  createCodec: createSessionCodec,
  chain: chainCommand,
  join: joinCommands,
  decodeChanges,
  decodeOutcomes,
  decodeAnswer: decodeQueryAnswer,
};

/** For a client that sends nothing but calls to functions. */
export const functionsDialect: Dialect = {
  missingOfCall: (_, { code }, nodeVersion) =>
    code === 'InvalidCommand' ? lacking('a function', functionsVersion, nodeVersion) : null,
  missingOfWatch: (_, nodeVersion) => lacking('a function', functionsVersion, nodeVersion),
  createCodec: createFunctionsCodec,
  chain: chainPacked,
  join: joinPacked,
  decodeChanges: decodeCallResults,
  decodeOutcomes: decodeKernelOutcomes,
  decodeAnswer: decodeFunctionAnswer,
};

/** For the client of a machine. Its first query fails on a node of version 1, so it never opens a watch there. */
export const machineDialect: Dialect = {
  missingOfCall: (_, { code }, nodeVersion) =>
    code === 'InvalidCommand' ? lacking('a state machine', machinesVersion, nodeVersion) : null,
  missingOfWatch: () => null,
  olderWatchLimit,
  VersionRequests,
  compactBytes: compactItemBytesMax,
  createCodec: createSessionCodec,
  chain: chainCommand,
  join: joinCommands,
  decodeChanges,
  decodeOutcomes,
  decodeAnswer: decodeQueryAnswer,
};
