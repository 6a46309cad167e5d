// The module that nodes load for `fan-out.mjs --live`.
import { defineFunctions, query, z } from '@kimberlite/functions';

export default defineFunctions({
  newest: query(
    z.object({}),
    ({ tx }) => tx.table('posts').query({ orderBy: [{ column: 'id', direction: 'desc' }], limit: 20 }).rows,
  ),
});
