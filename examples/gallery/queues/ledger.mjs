/** Records `/accepted/KEY` and `/done/KEY` requests. It runs on a member that is exempt from faults. */
import { createServer } from 'node:http';

const jobs = { accepted: [], done: [] };
polder.expose(() => jobs);

createServer((request, response) => {
  const [, list, key] = request.url.split('/');
  jobs[list].push(key);
  response.end();
}).listen(80);
