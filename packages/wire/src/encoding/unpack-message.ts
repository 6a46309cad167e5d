// Decodes what a connection delivers. Browser bundles get `browser-unpack-message.ts` instead (`browser` in
// package.json).
export { unpack } from './msgpack.ts';
