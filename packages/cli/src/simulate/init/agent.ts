/**
 * Instrumentation that is preloaded into the simulated service during `polder hunt --init`. It reports which routes the
 * service registers, and which missing environment variables and request body fields it tries to read. Each report is
 * one line on stdout.
 */
import { subscribe } from 'node:diagnostics_channel';
import { type AgentReport, type DeclaredRoute, REPORT_PREFIX } from './report.ts';

type Method = (this: never, ...args: never[]) => unknown;

interface ExpressLayer {
  readonly route?: { readonly path: unknown; readonly methods: Readonly<Record<string, boolean>> };
  readonly handle: object;
}

interface ExpressRouter {
  readonly stack?: readonly ExpressLayer[];
}

interface Express {
  readonly application: object;
  readonly Router: { readonly prototype: object };
}

interface KoaRouter {
  readonly stack?: readonly { readonly path: unknown; readonly methods: readonly string[] }[];
}

interface FastifyRoute {
  readonly method: string | readonly string[];
  readonly url: string;
  readonly schema?: { readonly body?: unknown; readonly querystring?: unknown };
}

/** The frameworks that the service has installed. */
export interface Frameworks {
  readonly express?: Express;
  readonly koa?: { readonly prototype: object };
  /** Hono's `SmartRouter`, from both its ESM and its CommonJS build. */
  readonly hono?: readonly { readonly prototype: object }[];
}

const FEATHERS_METHODS = {
  find: 'GET ',
  get: 'GET /:id',
  create: 'POST ',
  update: 'PUT /:id',
  patch: 'PATCH /:id',
  remove: 'DELETE /:id',
};
// Captured early, because loggers and instrumentation may replace `stdout.write` later.
const write = process.stdout.write.bind(process.stdout);
const visitedObjects = new WeakSet<object>();

export function instrument({ express, koa, hono = [] }: Frameworks): void {
  watchEnvironment();
  watchBodies();
  watchFastify();
  if (express !== undefined) watchExpress(express);
  if (koa !== undefined) watchKoa(koa.prototype);
  for (const router of hono) watchHono(router.prototype);
}

function report(message: AgentReport): void {
  write(`${REPORT_PREFIX}${JSON.stringify(message)}\n`);
}

function reportRoutes(routes: readonly DeclaredRoute[]): void {
  for (const route of routes) report({ type: 'route', route });
}

/** Calls `listener` after each call of a method. */
function hookAfterCall<Self>(
  owner: object,
  name: string,
  listener: (self: Self, args: readonly unknown[]) => void,
): void {
  const original: Method = Reflect.get(owner, name);
  Reflect.set(owner, name, function (this: Self, ...args: unknown[]) {
    const result = Reflect.apply(original, this, args);
    listener(this, args);
    return result;
  });
}

function isFirstVisit(target: object): boolean {
  return !visitedObjects.has(target) && Boolean(visitedObjects.add(target));
}

function watchEnvironment(): void {
  const reportedNames = new Set<string>();
  process.env = new Proxy(process.env, {
    get: (variables, name) => {
      if (typeof name === 'string' && !(name in variables) && !reportedNames.has(name)) {
        reportedNames.add(name);
        report({ type: 'missingEnvVariable', name });
      }
      return Reflect.get(variables, name);
    },
    set: (variables, name, value) => Reflect.set(variables, name, value),
  });
}

/**
 * Reports whenever the service reads a field that the request body lacks. The bodies that `--init` generates end with a
 * tab, which distinguishes them from other JSON.
 */
function watchBodies(): void {
  const trackReads = (value: unknown, path: readonly string[]): unknown => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    const fields = Object.entries(value).map(([name, each]) => [name, trackReads(each, [...path, name])]);
    return new Proxy(Object.fromEntries(fields), {
      get: (object, name) => {
        if (typeof name === 'string' && !(name in object)) report({ type: 'missingBodyField', path: [...path, name] });
        return Reflect.get(object, name);
      },
    });
  };
  const { parse } = JSON;
  JSON.parse = (text, reviver) =>
    String(text).endsWith('}\t') ? trackReads(parse(text, reviver), []) : parse(text, reviver);
}

function watchFastify(): void {
  subscribe('fastify.initialization', (message) => {
    const { fastify } = message as { fastify: { addHook(name: string, hook: (route: FastifyRoute) => void): void } };
    fastify.addHook('onRoute', ({ method, url, schema }) => {
      // fluent-json-schema's builders are converted to schemas by `valueOf`.
      const [body, query] = [schema?.body?.valueOf(), schema?.querystring?.valueOf()].map(toJsonSchema);
      reportRoutes([method].flat().map((each) => ({ method: each, path: url, body, query })));
    });
  });
}

/** Returns undefined for anything that cannot be converted to JSON Schema. */
function toJsonSchema(schema: unknown): unknown {
  try {
    const jsonSchema = Object(schema).toJSONSchema?.({ io: 'input', unrepresentable: 'any' }) ?? schema;
    return 'properties' in Object(jsonSchema) ? JSON.parse(JSON.stringify(jsonSchema)) : undefined;
  } catch {
    return undefined;
  }
}

function watchExpress({ application, Router }: Express): void {
  // Track each mount when `use` is called, because mounts cannot be recovered later: an Express layer compiles its
  // mount path to a matcher, and hides a mounted application in a closure.
  const mountPaths = new WeakMap<object, string>();
  const mountedApps = new WeakMap<object, object>();
  const getRouter = (app: object): ExpressRouter =>
    'lazyrouter' in app ? (Reflect.get(app, '_router') ?? {}) : Reflect.get(app, 'router');
  hookAfterCall<ExpressRouter>(
    'use' in Router.prototype ? Router.prototype : Router,
    'use',
    ({ stack = [] }, [firstArgument]) => {
      const [path] = [firstArgument].flat();
      for (const layer of stack)
        if (!mountPaths.has(layer)) mountPaths.set(layer, typeof path === 'string' ? path : '');
    },
  );
  hookAfterCall<object>(application, 'use', (app, args) => {
    const [lastArgument, layer] = [args.at(-1), getRouter(app).stack?.at(-1)];
    if (
      typeof lastArgument !== 'function' ||
      !('handle' in lastArgument && 'set' in lastArgument) ||
      layer === undefined
    )
      return;
    mountedApps.set(layer, lastArgument);
    visitedObjects.add(lastArgument);
  });
  const listRoutes = ({ stack = [] }: ExpressRouter, prefix: string): DeclaredRoute[] =>
    stack.flatMap((layer) => {
      const { route, handle } = layer;
      const app = mountedApps.get(layer) ?? ('handle' in handle && 'set' in handle ? handle : undefined);
      if (route === undefined)
        return listRoutes(app === undefined ? handle : getRouter(app), prefix + mountPaths.get(layer));
      return toDeclaredRoutes(Object.keys(route.methods), route.path, prefix);
    });
  hookAfterCall<object>(application, 'handle', (app, [request]) => {
    if (isFirstVisit(app) && isFirstVisit(Object(request)))
      reportRoutes([...listRoutes(getRouter(app), ''), ...listFeathersRoutes(app)]);
  });
}

function watchKoa(prototype: object): void {
  hookAfterCall<{ readonly middleware: readonly { readonly router?: KoaRouter }[] }>(
    prototype,
    'handleRequest',
    (app) => {
      if (!isFirstVisit(app)) return;
      const layers = app.middleware.flatMap(({ router }) => router?.stack ?? []);
      reportRoutes([
        ...layers.flatMap(({ methods, path }) => toDeclaredRoutes(methods, path, '')),
        ...listFeathersRoutes(app),
      ]);
    },
  );
}

/** Each nested Hono application has its own router, but only the outermost router matches requests. */
function watchHono(prototype: object): void {
  const routesByRouter = new WeakMap<object, DeclaredRoute[]>();
  hookAfterCall<object>(prototype, 'add', (router, [method, path]) => {
    routesByRouter.set(router, [
      ...(routesByRouter.get(router) ?? []),
      ...toDeclaredRoutes([String(method)], path, ''),
    ]);
  });
  hookAfterCall<object>(
    prototype,
    'match',
    (router) => isFirstVisit(router) && reportRoutes(routesByRouter.get(router) ?? []),
  );
}

/** Feathers extends an Express or Koa application, but does its own routing. */
function listFeathersRoutes(app: object): DeclaredRoute[] {
  return Object.entries(Object(app).services ?? {}).flatMap(([path, service]) =>
    Object.entries(FEATHERS_METHODS).flatMap(([name, route]) => {
      const [method = '', suffix] = route.split(' ');
      return typeof Object(service)[name] === 'function' ? [{ method, path: `/${path}${suffix}` }] : [];
    }),
  );
}

function toDeclaredRoutes(methods: readonly string[], paths: unknown, prefix: string): DeclaredRoute[] {
  const path = [paths].flat().find((each) => typeof each === 'string');
  if (path === undefined) return [];
  return methods.map((method) => ({
    method: method === '_all' ? 'GET' : method.toUpperCase(),
    path: `${prefix}/${path}`,
  }));
}
