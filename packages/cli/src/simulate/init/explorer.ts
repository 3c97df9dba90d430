/** A simulated client that finds a service's port, logs in, and tries each route once. */
import type { Client } from '@polder/testing';
import { type BodyReply, type Fields, inferBody, isCredential, repairBody } from './bodies.ts';
import { exampleByName } from './examples.ts';
import type { AgentReport } from './report.ts';
import { METHODS, mergeRoutes, parseDocument, parseOpenApiRoutes, type Route, routeKey, toRoute } from './routes.ts';

/** How clients log in. */
export interface LoginFlow {
  readonly signUpRoute: Route;
  readonly loginRoute: Route;
  /** The token's JSON path in the login response, and the `Authorization` scheme. Null for a cookie-based session. */
  readonly token: { readonly path: readonly string[]; readonly scheme: string } | null;
}

export interface TriedRoute extends Route {
  /** The HTTP status, or null if there was no response. */
  readonly status: number | null;
  /** The body of an error response, or the reason why there was no response. */
  readonly detail: string;
}

export interface Exploration {
  readonly port: number;
  /** Virtual time until the service started listening. */
  readonly startupMs: number;
  readonly login: LoginFlow | null;
  readonly routes: readonly TriedRoute[];
}

/** What is known before the service runs. */
export interface Hints {
  /** The routes of an OpenAPI file. */
  readonly documentedRoutes: readonly Route[];
  /**
   * Strings in the program that look like paths. Such a string counts as a route only if its response differs from the
   * response to an unknown path.
   */
  readonly pathLiterals: readonly string[];
  /** Ports named in the environment. They are tried before other listening ports, such as a metrics port. */
  readonly ports: readonly number[];
}

interface Reply {
  readonly status: number | null;
  readonly text: string;
  readonly cookie: string;
}

export const STARTUP_TIMEOUT_MS = 30_000;
const REQUEST_TIMEOUT_MS = 2_000;
/** Keeps the explorer below the usual rate limits. */
const PAUSE_MS = 100;
const MAX_ROUTES = 100;
/**
 * The numeric suffix of the explorer's account name. It has as many digits as the clock-derived suffixes that generated
 * scenarios use.
 */
const ACCOUNT_NUMBER = '67200000';
/**
 * The statuses that an invalid body may cause: 400 or 422 if the service validates its input, and 500 if it does not.
 */
const REJECTION_STATUSES = [400, 422, 500];
const UNKNOWN_PATH = '/no-such-route';
const DOCUMENTATION_PATHS = [
  '/docs',
  '/doc',
  '/api',
  '/api/docs',
  '/api-docs',
  '/swagger',
  '/documentation',
  '/openapi',
  '',
];
const OPENAPI_PATH_SUFFIXES = ['-json', '.json', '/json', '/openapi.json', '/swagger.json', '/swagger-ui-init.js', ''];
const DOCUMENTATION_PATTERN =
  /swagger|openapi|graphi?ql|\/(?:api-)?doc(?:s|umentation)?(?:-json|-yaml)?(?:\/(?:json|yaml|static.*))?$|\/reference$/i;
const VIEWER_SUFFIX = /^(?:|[-/](?:json|yaml)|\/index\.html|\/LICENSE)$/;
/** Matches an error message, without its stack trace, in plain or JSON logs. */
const PRINTED_ERROR = /\b(?:\w*Error|error): .*?(?=(?:\n|\\n) +at |$)/s;
const SIGN_UP_PATH = /\/(?:register|sign-?up|users?|accounts?)$/i;
const LOGIN_PATH = /\/(?:log-?in|sign-?in|auth|authenticat(?:e|ion)|sessions?|tokens?)$/i;
/** Requests that would end the session of all clients. */
const SESSION_ENDING_REQUEST =
  /log-?out|sign-?out|^DELETE .*\/(?:me|user|account|sessions?|authentication(?:\/:\w+)?)$/i;
/**
 * Probes the routes of a service. One explorer serves several runs, so that a later run can skip any route that crashed
 * the service.
 */
export class Explorer {
  /** Why a route crashed the service, by `routeKey`. */
  readonly crashReasons = new Map<string, string>();
  /** The `routeKey` of the most recently requested route, or null. */
  currentRouteKey: string | null = null;
  readonly #hints: Hints;
  readonly #declaredRoutes = new Map<string, Route>();
  #missingFields: (readonly string[])[] = [];
  #fetch: Client['fetch'] = fetch;
  #port = 0;
  #headers: Readonly<Record<string, string>> = {};
  /** The response bodies of successful POST requests, by path. They supply the IDs for other routes. */
  readonly #creationResponses = new Map<string, string>();
  /** The requests that got a server error, and then succeeded with a repaired body. */
  #failuresBeforeRepair: TriedRoute[] = [];
  #requestCount = 0;
  /** The first error that the service has printed during the current request. */
  #printedError: string | null = null;

  constructor(hints: Hints) {
    this.#hints = hints;
  }

  onReport(report: AgentReport): void {
    if (report.type === 'missingBodyField') this.#missingFields.push(report.path);
    const route = report.type === 'route' ? toRoute(report.route) : null;
    if (route !== null) this.#declaredRoutes.set(routeKey(route), route);
  }

  onPrint(text: string): void {
    this.#printedError ??= PRINTED_ERROR.exec(text)?.[0] ?? null;
  }

  /** Returns null if the service does not start serving HTTP in time. */
  async explore(client: Client): Promise<Exploration | null> {
    this.#fetch = client.fetch;
    this.#headers = {};
    this.#creationResponses.clear();
    this.currentRouteKey = null;
    let startupMs = 0;
    for (; client.ports().length === 0 && startupMs < STARTUP_TIMEOUT_MS; startupMs += PAUSE_MS) await sleep(PAUSE_MS);
    await sleep(PAUSE_MS);
    if (!(await this.#choosePort(client.ports()))) return null;
    const routes = await this.#findRoutes();
    const login = await this.#logIn(routes);
    const triedRoutes: TriedRoute[] = [];
    this.#failuresBeforeRepair = [];
    for (const route of routes) {
      if (login === null || !affectsAccount(route, login)) triedRoutes.push(await this.#tryRoute(route));
    }
    return { port: this.#port, startupMs, login, routes: [...triedRoutes, ...this.#failuresBeforeRepair] };
  }

  async #choosePort(listeningPorts: readonly number[]): Promise<boolean> {
    for (const port of new Set([
      ...this.#hints.ports.filter((each) => listeningPorts.includes(each)),
      ...listeningPorts,
    ])) {
      this.#port = port;
      if ((await this.#send({ method: 'GET', path: UNKNOWN_PATH })).status !== null) return true;
    }
    // A server without a framework may never respond to a path that it does not know.
    return listeningPorts.length > 0;
  }

  /** Returns the routes ordered so that resources are created first, then read, and deleted last. */
  async #findRoutes(): Promise<Route[]> {
    const servedDocument = await this.#fetchOpenApi();
    const declared = [...this.#declaredRoutes.values()].filter(({ path }) => !servedDocument?.isViewerPath(path));
    const knownRoutes = mergeRoutes(declared, servedDocument?.routes ?? this.#hints.documentedRoutes);
    const candidates = knownRoutes.length > 0 ? knownRoutes : await this.#probePathLiterals();
    const eligible = candidates.filter(
      ({ method, path }) => !DOCUMENTATION_PATTERN.test(path) && !SESSION_ENDING_REQUEST.test(`${method} ${path}`),
    );
    if (eligible.length === 0) return [{ method: 'GET', path: '/' }];
    const rank = ({ method, path }: Route): number =>
      100 * METHODS.indexOf(method) + (method === 'DELETE' ? -1 : 1) * path.split('/').length;
    return eligible.slice(0, MAX_ROUTES).sort((a, b) => rank(a) - rank(b));
  }

  /**
   * Fetches the service's OpenAPI document, if any. `isViewerPath` recognizes the routes that Swagger UI adds next to
   * the document.
   */
  async #fetchOpenApi(): Promise<{ routes: Route[]; isViewerPath: (path: string) => boolean } | null> {
    const declared = [...this.#declaredRoutes.values()].filter(
      ({ method, path }) => method === 'GET' && DOCUMENTATION_PATTERN.test(path),
    );
    const commonPaths = DOCUMENTATION_PATHS.flatMap((base) => OPENAPI_PATH_SUFFIXES.map((suffix) => base + suffix));
    for (const path of new Set([
      ...declared.map((each) => each.path),
      ...commonPaths.filter((each) => each.startsWith('/')),
    ])) {
      const routes = parseOpenApiRoutes(parseDocument((await this.#send({ method: 'GET', path })).text));
      const base = path.replace(/[-./](?:json|swagger-ui-init\.js)$/, '');
      const isViewerPath = (each: string): boolean =>
        each.startsWith(base) && VIEWER_SUFFIX.test(each.slice(base.length));
      if (routes.length > 0) return { routes, isViewerPath };
    }
    return null;
  }

  /**
   * Finds routes when no framework declares any. A path literal counts as a route if the server treats it differently
   * from an unknown path.
   */
  async #probePathLiterals(): Promise<Route[]> {
    const fetchFingerprint = async (method: string, path: string): Promise<string> => {
      const { status, text } = await this.#send({ method, path, ...(method.startsWith('P') && { body: {} }) });
      return `${status} ${text.replaceAll(path.replace(':id', '1'), '').replace(/\d+/g, '0')}`;
    };
    const routes: Route[] = [];
    for (const path of this.#hints.pathLiterals.slice(0, MAX_ROUTES)) {
      // A handler that ignores the method is one route, not five.
      const fingerprints = new Set<string>();
      for (const method of new Set(['GET', ...METHODS])) {
        const fingerprint = await fetchFingerprint(method, path);
        const isHandled =
          !fingerprint.startsWith('405') && fingerprint !== (await fetchFingerprint(method, UNKNOWN_PATH));
        if (isHandled && !fingerprints.has(fingerprint)) routes.push({ method, path });
        fingerprints.add(fingerprint);
      }
    }
    return routes;
  }

  async #logIn(routes: readonly Route[]): Promise<LoginFlow | null> {
    const posts = routes.filter(({ method, path }) => method === 'POST' && !path.includes(':'));
    // Try plural paths last: `/register` is more likely to be open to everyone than `/users`.
    const signUpRoutes = posts
      .filter(({ path }) => SIGN_UP_PATH.test(path))
      .sort((a, b) => Number(a.path.endsWith('s')) - Number(b.path.endsWith('s')));
    const loginRoutes = posts.filter(({ path }) => LOGIN_PATH.test(path));
    for (const candidate of loginRoutes.length === 0 ? [] : signUpRoutes) {
      const signUpRoute = withPassword(await this.#tryRoute(candidate));
      // The account may exist despite an error, for example if only the welcome mail has failed.
      await this.#send(withAccount(signUpRoute));
      for (const loginCandidate of loginRoutes) {
        const triedLogin = await this.#tryRoute(loginCandidate);
        // A service may read the credentials only after it has accepted the other fields.
        for (const body of [triedLogin.body, addCredentials(triedLogin.body, pickCredentials(signUpRoute.body))]) {
          const loginRoute = { ...triedLogin, body };
          const reply = await this.#send(withAccount(loginRoute));
          const token = isSuccess(reply) ? await this.#startSession(reply, routes) : undefined;
          if (token !== undefined) return { signUpRoute, loginRoute, token };
        }
      }
    }
    return null;
  }

  /**
   * Sets the session headers from a login response. Returns the token's path and scheme, null for a cookie-based
   * session, or undefined if the response has neither a token nor a cookie.
   */
  async #startSession({ text, cookie }: Reply, routes: readonly Route[]): Promise<LoginFlow['token'] | undefined> {
    const token = findToken(parseDocument(text), []);
    if (token === null) {
      this.#headers = cookie === '' ? {} : { cookie };
      return cookie === '' ? undefined : null;
    }
    let best = { scheme: '', rejections: Number.POSITIVE_INFINITY };
    for (const scheme of ['Bearer', 'Token', 'JWT']) {
      this.#headers = { authorization: `${scheme} ${token.value}` };
      let rejections = 0;
      for (const route of routes.filter(({ method }) => method === 'GET')) {
        if ((await this.#send(route)).status === 401) rejections++;
      }
      if (rejections < best.rejections) best = { scheme, rejections };
      if (rejections === 0) break;
    }
    this.#headers = { authorization: `${best.scheme} ${token.value}` };
    return { path: token.path, scheme: best.scheme };
  }

  async #tryRoute(route: Route): Promise<TriedRoute> {
    const send = async (body: unknown): Promise<BodyReply> => {
      this.#missingFields = [];
      const reply = await this.#send({ ...route, body });
      return { ...reply, isSuccess: isSuccess(reply), missingFields: this.#missingFields };
    };
    const isBodyUnknown = route.method.startsWith('P') && Object.keys(Object(route.body)).length === 0;
    const body = isBodyUnknown ? await inferBody(send) : route.body;
    const firstTry = await this.#sendAndRecord(body === undefined ? route : { ...route, body });
    const repairedBody =
      body !== undefined && REJECTION_STATUSES.includes(firstTry.status ?? 0)
        ? await repairBody(body, send)
        : undefined;
    if (repairedBody === undefined) return firstTry;
    const secondTry = await this.#sendAndRecord({ ...route, body: repairedBody });
    // Keeps the original failure too, so that the repair does not hide a bug.
    if (firstTry.status === 500) this.#failuresBeforeRepair.push(firstTry);
    return secondTry;
  }

  async #sendAndRecord(route: Route): Promise<TriedRoute> {
    const reply = await this.#send(route);
    if (route.method === 'POST' && isSuccess(reply)) this.#creationResponses.set(route.path, reply.text);
    // Prefer the error that the service printed, because the body of a 5xx response rarely names the cause.
    const cause = (reply.status ?? 0) >= 500 ? this.#printedError : null;
    return { ...route, status: reply.status, detail: isSuccess(reply) ? '' : (cause ?? reply.text) };
  }

  /** Sends a request. Like the generated scenario, it fills in path parameters and the body's `{n}` counter. */
  async #send(route: Route): Promise<Reply> {
    const crash = this.crashReasons.get(routeKey(route));
    if (crash !== undefined) return { status: null, text: crash, cookie: '' };
    this.currentRouteKey = routeKey(route);
    this.#printedError = null;
    const path = route.path.replace(/:(\w+)/g, (_, name: string, offset: number) => {
      const creationResponse = this.#creationResponses.get(route.path.slice(0, offset - 1)) ?? '';
      return new RegExp(`"(?:${name}|id)":"?([\\w-]+)`).exec(creationResponse)?.[1] ?? '1';
    });
    const hasBody = route.body !== undefined;
    try {
      const response = await this.#fetch(`http://localhost:${this.#port}${path}`, {
        method: route.method,
        redirect: 'manual',
        headers: { ...this.#headers, ...(hasBody && { 'content-type': 'application/json' }) },
        // The trailing tab lets the instrumentation in `agent.ts` tell these bodies from other JSON.
        ...(hasBody && { body: `${JSON.stringify(route.body).replaceAll('{n}', String(++this.#requestCount))}\t` }),
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      });
      const cookies = response.headers.getSetCookie().map((each) => each.split(';')[0]);
      return { status: response.status, text: await response.text(), cookie: cookies.join('; ') };
    } catch (error) {
      return { status: null, text: String(Object(error).message), cookie: '' };
    } finally {
      await sleep(PAUSE_MS);
    }
  }
}

export function isSuccess({ status }: { readonly status: number | null }): boolean {
  return status !== null && status < 400;
}

/** Whether the route is part of the login, or could delete the account that all clients depend on. */
function affectsAccount(route: Route, { signUpRoute, loginRoute }: LoginFlow): boolean {
  const key = routeKey(route);
  return (
    key === routeKey(signUpRoute) || key === routeKey(loginRoute) || /^DELETE .*\/(?:user|account)s?\/:$/.test(key)
  );
}

/** Returns the route with the explorer's own account filled into its body. */
function withAccount({ method, path, body = {} }: Route): Route {
  return { method, path, body: JSON.parse(JSON.stringify(body).replaceAll('{n}', ACCOUNT_NUMBER)) };
}

/**
 * Adds a password if the body lacks one. Services that also offer third-party login may treat the password as optional.
 */
function withPassword(route: Route): Route {
  const lacksPassword =
    Object.keys(pickCredentials(route.body)).length > 0 && !/password/i.test(JSON.stringify(route.body));
  return lacksPassword
    ? { ...route, body: addCredentials(route.body, { password: exampleByName('password') }) }
    : route;
}

/** Returns the outermost object with a credential, such as `user` in `{ user: { email } }`. */
function findAccountFields(body: unknown): Fields | undefined {
  if (typeof body !== 'object' || body === null) return undefined;
  return Object.keys(body).some(isCredential)
    ? (body as Fields)
    : Object.values(body).map(findAccountFields).find(Boolean);
}

function pickCredentials(body: unknown): Fields {
  return Object.fromEntries(Object.entries(findAccountFields(body) ?? {}).filter(([name]) => isCredential(name)));
}

/** Returns a copy of the body, with the missing credentials next to those that it has. */
function addCredentials(body: unknown, credentials: Fields): Fields {
  const copy: Fields = structuredClone(Object(body));
  const account = findAccountFields(copy) ?? copy;
  for (const [name, value] of Object.entries(credentials)) account[name] ??= value;
  return copy;
}

function findToken(value: unknown, path: readonly string[]): { path: readonly string[]; value: string } | null {
  if (typeof value === 'string')
    return /^(?:(?:access|auth|id)_?)?token$|^jwt$/i.test(path.at(-1) ?? '') ? { path, value } : null;
  const inner = Object.entries(typeof value === 'object' ? (value ?? {}) : {});
  return inner.map(([name, each]) => findToken(each, [...path, name])).find((each) => each !== null) ?? null;
}

/** Sleeps in virtual time, because the explorer runs inside a simulated client operation. */
function sleep(ms: number): Promise<void> {
  return new Promise((done) => setTimeout(done, ms));
}
