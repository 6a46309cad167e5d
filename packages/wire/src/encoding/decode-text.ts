// Browser bundles get `browser-decode-text.ts` instead (`browser` in package.json).
export { decodeUtf8 as decodeText } from '@kimberlite/base';
