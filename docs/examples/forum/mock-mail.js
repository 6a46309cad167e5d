// Stands in for a mail provider, and prints each mail once: `node mock-mail.js [PORT]`.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const attempts = new Map();
const port = Number(process.argv[2] ?? 8025);

createServer(async (request, response) => {
  const mail = await json(request).catch(() => null);
  if (mail === null) return response.writeHead(400).end();
  const key = request.headers['idempotency-key'];
  const attempt = (attempts.get(key) ?? 0) + 1;
  attempts.set(key, attempt);
  // The first attempt fails, to show that the cluster tries again.
  if (attempt === 2) console.log(JSON.stringify(mail));
  response.writeHead(attempt === 1 ? 503 : 204).end();
}).listen(port, '127.0.0.1', () => console.log(`Waiting for mail on port ${port}`));
