import { decodeFunctionAnswer, decodeQueryAnswer, joinCommands, joinPacked } from '@kimberlite/wire/client';
import { findFeature, lacking, missingWatchFeature } from './missing-feature.ts';

/**
 * What differs between the kinds of client. Sessions take it as a parameter, so that a client without tables leaves their
 * encodings and the kernel's validation out of its bundle.
 */
export interface Dialect {
  /** These two find the feature whose absence caused a rejection. `nodeVersion` is that of the connection. */
  readonly missingOfCall: typeof findFeature;
  readonly missingOfWatch: typeof missingWatchFeature;
  readonly join: typeof joinCommands;
  readonly decodeAnswer: typeof decodeQueryAnswer;
}

export const tableDialect: Dialect = {
  missingOfCall: findFeature,
  missingOfWatch: missingWatchFeature,
  join: joinCommands,
  decodeAnswer: decodeQueryAnswer,
};

/** For a client that sends nothing but calls to functions. */
export const functionsDialect: Dialect = {
  missingOfCall: (_, { code }, nodeVersion) =>
    code === 'InvalidCommand' ? lacking('a function', 'functions', nodeVersion) : null,
  missingOfWatch: (_, nodeVersion) => lacking('a function', 'functions', nodeVersion),
  join: joinPacked,
  decodeAnswer: decodeFunctionAnswer,
};

/** For the client of a machine. Its first query fails on a node of version 1, so it never opens a watch there. */
export const machineDialect: Dialect = {
  missingOfCall: (_, { code }, nodeVersion) =>
    code === 'InvalidCommand' ? lacking('a state machine', 'machines', nodeVersion) : null,
  missingOfWatch: () => null,
  join: joinCommands,
  decodeAnswer: decodeQueryAnswer,
};
