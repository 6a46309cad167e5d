export { query } from './version-1/query.ts';
