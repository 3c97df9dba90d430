/**
 * Counts the HTTP responses that clients received. The counts are used to warn if every request in every run failed.
 */

/** Response counts, keyed by route (such as `GET /orders/:id`) and then by status. */
export type ResponseCounts = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** Routes beyond this number are counted together, because paths may contain arbitrary values. */
const MAX_ROUTES = 100;
const OTHER_ROUTES = 'other routes';
const FIRST_ERROR_STATUS = 400;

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

/** Returns a warning if all responses that clients received were errors. */
export function getResponseWarnings(responses: ResponseCounts): string[] {
  const statuses = [...new Set(Object.values(responses).flatMap((counts) => Object.keys(counts)))].sort();
  if (statuses.length === 0 || statuses.some((status) => Number(status) < FIRST_ERROR_STATUS)) return [];
  return [
    `No request succeeded: every response had the status ${statuses.join(' or ')}. Check the paths, bodies and credentials in the scenario's \`operation\`.`,
  ];
}
