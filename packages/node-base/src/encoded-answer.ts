import { ok } from '@kimberlite/base';
import type { CallResult } from '@kimberlite/client/internal';
import { type CallAnswer, decodeQueryAnswer, readCallAnswer, type TypedAnswer } from '@kimberlite/wire';

/** The answer of a query function. A node mostly passes the result on, so it decodes the text only on demand. */
class EncodedAnswer implements TypedAnswer {
  readonly types = {};
  readonly json: Buffer;
  readonly position: TypedAnswer['position'];
  readonly timestamp: TypedAnswer['timestamp'];

  constructor({ json, position, timestamp }: CallAnswer) {
    this.json = Buffer.from(json.buffer, json.byteOffset, json.length);
    this.position = position;
    this.timestamp = timestamp;
  }

  get rows(): TypedAnswer['rows'] {
    return [{ json: this.json.toString() }];
  }
}

export const decodeLazily: typeof decodeQueryAnswer = (body) => {
  const answer = readCallAnswer(body);
  return answer === null ? decodeQueryAnswer(body) : ok(ok(new EncodedAnswer(answer)));
};

/**
 * The UTF-8 of a query function's encoded result, if it is at hand. It is a view of a larger buffer, so do not keep it.
 */
export const resultBytesOf = (result: CallResult): Buffer | undefined =>
  result.type === 'answer' && result.answer instanceof EncodedAnswer ? result.answer.json : undefined;
