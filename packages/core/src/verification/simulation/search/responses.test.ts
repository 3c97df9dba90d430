import { expect, it } from 'vitest';
import { addResponses, getResponseWarnings, type ResponseCounts } from './responses.ts';

it('sums responses by route and status, and groups all routes beyond the first hundred', () => {
  let total: ResponseCounts = {};
  for (let n = 0; n < 150; n++) total = addResponses(total, { 'GET /': { 200: 1 }, [`GET /page-${n}`]: { 404: 2 } });
  expect(Object.keys(total)).toHaveLength(101);
  expect(total).toMatchObject({ 'GET /': { 200: 150 }, 'other routes': { 404: 102 } });
});

it('warns only if all responses were errors', () => {
  expect(getResponseWarnings({ 'GET /a': { 404: 3 }, 'GET /b': { 401: 1 } })).toEqual([
    expect.stringContaining('every response had the status 401 or 404'),
  ]);
  expect([getResponseWarnings({}), getResponseWarnings({ 'GET /a': { 302: 1, 404: 3 } })]).toEqual([[], []]);
});

it('warns if no write succeeded, even after a successful login', () => {
  const failed = { 'GET /a': { 200: 3 }, 'POST /a': { 422: 3 } };
  const loggedIn = { ...failed, 'POST /users': { 201: 1 }, 'POST /login': { 200: 1 } };
  expect(getResponseWarnings(failed)[0]).toContain('No write succeeded: every response to POST /a had the status 422.');
  expect(getResponseWarnings(loggedIn)[0]).toContain('No write succeeded except POST /users and POST /login:');
  expect(getResponseWarnings({ ...failed, 'POST /users': { 201: 1 } })).toEqual([]);
});
