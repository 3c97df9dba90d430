/** Lets the scenario's clients call a service's operations over HTTP. */
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { oracle } from './current-oracle.ts';

export function notAppliedError(code) {
  return Object.assign(new Error(code), { code, outcome: 'notApplied' });
}

/** Returns an operation that refuses a call while an earlier one runs. */
export function oneAtATime(operate) {
  let isBusy = false;
  return async (operation) => {
    if (isBusy) throw notAppliedError('Busy');
    isBusy = true;
    try {
      return await operate(operation);
    } finally {
      isBusy = false;
    }
  };
}

async function perform(operations, operation) {
  try {
    const value = (await operations[operation.f](operation)) ?? null;
    polder.reached(operation.f);
    return { completion: 'ok', value };
  } catch (error) {
    oracle.onError(operation.f, error);
    return { completion: error.outcome === 'notApplied' ? 'fail' : 'info', value: `${error.code}: ${error.message}` };
  }
}

export function serveOperations(operations) {
  createServer((request, response) => {
    json(request).then(
      async (operation) => response.end(JSON.stringify(await perform(operations, operation))),
      () => response.destroy(),
    );
  }).listen(80);
}
