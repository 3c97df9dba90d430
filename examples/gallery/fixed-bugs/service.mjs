/** Shared by all programs in this folder: the package under test, an HTTP server, and the state for the invariants. */
import { createServer } from 'node:http';
import { createRequire } from 'node:module';

/** The package under test. `PACKAGE` is its alias in package.json, such as `tarn-before`. */
export const subject = createRequire(import.meta.url)(process.env.PACKAGE);

let violation = null;
const conditions = new Set();
globalThis.polder?.expose(() => ({
  violation,
  unmet: [...conditions].find(({ holds }) => !holds())?.sentence ?? null,
}));

/** Reports a violation of the invariant `Guarantee` unless `holds` is true. */
export function guarantee(holds, sentence) {
  if (!holds) violation ??= sentence;
}

/** Requires `holds()` to become true after the faults end (`Liveness`). Returns a function that cancels the check. */
export function eventually(holds, sentence) {
  const condition = { holds, sentence };
  conditions.add(condition);
  return () => conditions.delete(condition);
}

/** Returns the result of `promise`, which must eventually be fulfilled or rejected. */
export function mustSettle(name, promise) {
  return promise.finally(eventually(() => false, `${name} is still pending`));
}

export const randomBelow = (bound) => Math.floor(Math.random() * bound);

/** Serves `/NAME/ID` with `routes[NAME](ID)`. The status is 503 if the route throws. */
export function serve(routes) {
  const handle = async ([, name, id]) => routes[name](Number(id));
  createServer((request, response) => {
    handle(request.url.split('/')).then(
      () => response.end(),
      (error) => response.writeHead(503).end(error.message),
    );
  }).listen(8080);
}
