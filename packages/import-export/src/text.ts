export { notText, readLines, readWhole, textOf } from './files/text.ts';
export { asUtf8 } from './files/transcode.ts';
export { timestampText } from './values/timestamps.ts';
