/** Bytes of one HTTP request's body: the largest command in base64, plus a margin. */
export const bodyBytesMax = 4_194_304;
