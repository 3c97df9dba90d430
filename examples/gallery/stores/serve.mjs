import { createServer } from 'node:http';
import { own } from '../addresses.mjs';

/** Responds to `/KEY/VALUE` once `write` has finished. */
export function serve(write) {
  createServer((request, response) => {
    const [, key, value] = request.url.split('/');
    void Promise.resolve(write(key, Number(value))).then(() => response.end());
  }).listen(23_342, own);
}
