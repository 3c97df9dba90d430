import { createServer } from 'node:http';
import { own } from '../addresses.mjs';

/** Responds to `/KEY` with 200 once `add` has enqueued the job, or with 503 if `add` fails. */
export function serve(add) {
  createServer((request, response) => {
    add(request.url.slice(1)).then(
      () => response.end(),
      (error) => response.writeHead(503).end(error.message),
    );
  }).listen(23_348, own);
}
