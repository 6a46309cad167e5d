// The application server in front of PostgreSQL in web-run.mjs. It takes the pool's options, and sends its port to its parent.
import { createServer } from 'node:http';
import { host, requireFromWorkingDirectory } from './servers.mjs';

const { Pool } = requireFromWorkingDirectory('pg');
// PostgreSQL may stop first, which closes the idle connections.
const pool = new Pool(JSON.parse(process.argv[2])).on('error', () => {});
process.on('disconnect', () => process.exit());

/** @type {(name: string, text: string, values: unknown[]) => Promise<object[]>} */
const rowsOf = async (name, text, values) => (await pool.query({ name, text, values })).rows;
const routes = {
  '/list': ({ author }) => rowsOf('list', 'select * from posts where author = $1 order by id desc limit 20', [author]),
  '/add': async ({ author, body }) =>
    (await rowsOf('add', 'insert into posts (author, body) values ($1, $2) returning id', [author, body]))[0],
};

const server = createServer((request, response) => {
  const chunks = [];
  request.on('data', (chunk) => chunks.push(chunk));
  request.on('end', async () => {
    const answer = await routes[request.url](JSON.parse(Buffer.concat(chunks)));
    response.setHeader('content-type', 'application/json').end(JSON.stringify(answer));
  });
}).listen(0, host, () => process.send(server.address().port));
