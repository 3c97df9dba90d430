/** Converts the routes that frameworks and OpenAPI documents declare into example requests. */
import { exampleFromSchema, resolveReference } from './examples.ts';
import type { DeclaredRoute } from './report.ts';

export interface Route {
  readonly method: string;
  /** The path, with parameters such as `:id` and any required query. */
  readonly path: string;
  /** An example body. Absent if the method takes none, or if its fields are not known yet. */
  readonly body?: unknown;
}

export const METHODS = ['POST', 'GET', 'PUT', 'PATCH', 'DELETE'];

/** Returns null for a route that cannot be requested literally, such as one with a wildcard. */
export function toRoute({ method, path: declaredPath, body, query }: DeclaredRoute, document?: unknown): Route | null {
  const path = `/${declaredPath}`
    .replace(/(:\w+)(?:\([^/]*\)|\{[^/]*\})?\??/g, '$1')
    .replace(/\{([^/{}]+)\}/g, (_, name: string) => `:${name.replace(/\W/g, '_')}`)
    .replace(/\/+/g, '/')
    .replace(/(.)\/$/, '$1');
  if (!METHODS.includes(method) || /[*(){}?\s]/.test(path)) return null;
  const hasQuery = Object(query).required?.length > 0;
  // Example values contain the placeholder `{n}` (URL-encoded as `%7Bn%7D`). In a query, it is replaced by 1.
  const search = hasQuery
    ? `?${new URLSearchParams(Object(exampleFromSchema(query, document)))}`.replaceAll('%7Bn%7D', '1')
    : '';
  return {
    method,
    path: path + search,
    ...(body !== undefined && { body: exampleFromSchema(body, document ?? body) }),
  };
}

/** Returns a key that identifies the route, ignoring its query string and parameter names. */
export function routeKey({ method, path }: Route): string {
  return `${method} ${path.replace(/\?.*/, '').replace(/:\w+/g, ':')}`;
}

/**
 * Merges the routes of an OpenAPI document into the routes that the framework declares. The document's paths may lack
 * the mount prefix.
 */
export function mergeRoutes(declared: readonly Route[], documented: readonly Route[]): Route[] {
  const routes = new Map(declared.map((route) => [routeKey(route), route]));
  for (const route of documented) {
    const [, suffix = ''] = routeKey(route).split(' ');
    const declaredRoute =
      routes.get(routeKey(route)) ??
      declared.find((each) => each.method === route.method && routeKey(each).endsWith(suffix));
    const prefix = declaredRoute?.path.split('/').slice(0, 1 - suffix.split('/').length) ?? [];
    const merged = { ...declaredRoute, ...route, path: prefix.join('/') + route.path };
    routes.set(routeKey(merged), merged);
  }
  return [...routes.values()];
}

/** Returns the routes of an OpenAPI 3 or Swagger 2 document, or an empty array for any other value. */
export function parseOpenApiRoutes(document: unknown): Route[] {
  const { openapi, swagger, paths, basePath, servers } = Object(document);
  if (openapi === undefined && swagger === undefined) return [];
  const base = String(basePath ?? servers?.[0]?.url ?? '').replace(/^(?:\w+:)?\/\/[^/]*/, '');
  const resolve = (value: unknown) => Object(resolveReference(value, document));
  return Object.entries(Object(paths)).flatMap(([path, item]) =>
    METHODS.flatMap((method) => {
      const operation = Object(item)[method.toLowerCase()];
      if (operation === undefined) return [];
      const parameters = [Object(item).parameters, operation?.parameters].flat().map(resolve);
      const required = parameters.filter((each) => each.in === 'query' && each.required === true);
      const query = {
        required: required.map(({ name }) => name),
        properties: Object.fromEntries(required.map((each) => [each.name, each.schema ?? each])),
      };
      const body =
        resolve(operation?.requestBody).content?.['application/json']?.schema ??
        parameters.find((each) => each.in === 'body')?.schema;
      return toRoute({ method, path: `${path.startsWith(base) ? '' : base}/${path}`, body, query }, document) ?? [];
    }),
  );
}

/** Reads JSON, or the script in which swagger-ui-express embeds the document. Returns null for anything else. */
export function parseDocument(text: string): unknown {
  try {
    return JSON.parse(/"swaggerDoc": (\{.*?\n {2}\}),?\n/s.exec(text)?.[1] ?? text);
  } catch {
    return null;
  }
}
