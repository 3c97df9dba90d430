/** Lets the scenario's clients call a service's operations over HTTP. */
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { oracle } from './current-oracle.ts';

export function notAppliedError(code) {
  return Object.assign(new Error(code), { code, outcome: 'notApplied' });
}

/** Returns an operation whose calls wait for each other. One that has waited too long is refused. */
export function oneAtATime(operate) {
  let earlier = Promise.resolve();
  return (operation) => {
    const deadlineUs = oracle.nowUs + 3_000_000;
    const result = earlier.then(() =>
      oracle.nowUs < deadlineUs ? operate(operation) : Promise.reject(notAppliedError('Busy')),
    );
    earlier = result.catch(() => {});
    return result;
  };
}

async function perform(operations, operation) {
  try {
    const value = (await (await operations)[operation.f](operation)) ?? null;
    oracle.operations.succeeded.push(operation.f);
    polder.reached(operation.f);
    return { completion: 'ok', value };
  } catch (error) {
    oracle.onError(operation.f, error);
    return { completion: error.outcome === 'notApplied' ? 'fail' : 'info', value: `${error.code}: ${error.message}` };
  }
}

/** If `operations` is a promise, requests wait for it. */
export function serveOperations(operations) {
  createServer((request, response) => {
    json(request).then(
      async (operation) => response.end(JSON.stringify(await perform(operations, operation))),
      () => response.destroy(),
    );
  }).listen(80);
}
