/**
 * Counts the HTTP responses that clients received. The counts are used to warn if all requests, or all writes, failed.
 */

/** Response counts, keyed by route (such as `GET /orders/:id`) and then by status. */
export type ResponseCounts = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** Routes beyond this number are counted together, because paths may contain arbitrary values. */
const MAX_ROUTES = 100;
const OTHER_ROUTES = 'other routes';
const FIRST_ERROR_STATUS = 400;
const READ_ROUTE = /^(?:GET|HEAD|OPTIONS) /;
const LOGIN_ROUTE = /^POST .*\/(?:log-?in|sign-?in|auth|authenticat(?:e|ion)|sessions?|tokens?)$/i;
const SIGN_UP_ROUTE = /^POST .*\/(?:register|sign-?up|users?|accounts?)$/i;
const ADVICE = "Check the paths, bodies and credentials in the scenario's `operation`.";

export function addResponses(a: ResponseCounts, b: ResponseCounts): ResponseCounts {
  const total = new Map(Object.entries(a));
  for (const [originalRoute, counts] of Object.entries(b)) {
    const route = total.has(originalRoute) || total.size < MAX_ROUTES ? originalRoute : OTHER_ROUTES;
    const sum = { ...total.get(route) };
    for (const [status, count] of Object.entries(counts)) sum[status] = (sum[status] ?? 0) + count;
    total.set(route, sum);
  }
  return Object.fromEntries(total);
}

/** Returns a warning if all responses that clients received were errors, or all responses to writes. */
export function getResponseWarnings(responses: ResponseCounts): string[] {
  const routes = Object.keys(responses);
  const getStatuses = (route: string): string[] => Object.keys(responses[route] ?? {});
  const hasSucceeded = (route: string): boolean =>
    getStatuses(route).some((status) => Number(status) < FIRST_ERROR_STATUS);
  const formatStatuses = (group: readonly string[]): string =>
    [...new Set(group.flatMap(getStatuses))].sort().join(' or ');
  if (routes.length > 0 && !routes.some(hasSucceeded))
    return [`No request succeeded: every response had the status ${formatStatuses(routes)}. ${ADVICE}`];
  // A successful sign-up and login must not hide that the writes which they prepare have all failed.
  const login = routes.find((route) => LOGIN_ROUTE.test(route) && hasSucceeded(route));
  const signUp = login && routes.find((route) => SIGN_UP_ROUTE.test(route) && hasSucceeded(route));
  const writes = routes.filter((route) => !READ_ROUTE.test(route) && route !== login && route !== signUp);
  if (writes.length === 0 || writes.some(hasSucceeded)) return [];
  const exception = login === undefined ? '' : ` except ${[signUp, login].filter(Boolean).join(' and ')}`;
  return [
    `No write succeeded${exception}: every response to ${writes.join(', ')} had the status ${formatStatuses(writes)}. ${ADVICE}`,
  ];
}
