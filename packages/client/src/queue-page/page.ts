/**
 * Handles the queue dashboard's requests. All parameters are in the query string, and links consist only of a query. So
 * the page can be mounted at any path. The handler never reads the request body, which the host application may already
 * have consumed.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { InspectedJob, QueueControl, QueueCounts } from '../queue/control/control.ts';
import type { BasicStore, FailedChild } from '../store/types.ts';
import { ClientError, misuseError } from '../support/error.ts';
import { checkFunction, checkOptions, requireType } from '../support/options.ts';
import { Catalogue } from './catalogue.ts';
import { HEADERS, type Html, MESSAGE_HEADER, renderDocument } from './document.ts';
import { RequestGuard } from './guard.ts';
import type { QueueMetricsOptions } from './metrics.ts';
import {
  type ButtonAction,
  buildJobUrl,
  buildUrl,
  type JobListing,
  LIST_NAMES,
  MAX_NAMED_JOBS,
  type Press,
  type Route,
  renderError,
  renderOverview,
  renderQueue,
  renderTransientError,
} from './views.ts';

/**
 * An access level. `'look'` is read access to queues, jobs and errors. `'change'` is write access, which the buttons
 * need.
 */
export type Access = 'look' | 'change';

export interface QueuePageOptions<Request extends IncomingMessage = IncomingMessage> extends QueueMetricsOptions {
  /**
   * Authorizes a request. Only `true` grants access. It is called first with `'look'` (read) and then with `'change'`
   * (write). The second result also decides whether buttons are shown.
   */
  readonly allow: (request: Request, access: Access) => boolean | Promise<boolean>;
  /**
   * The allowed `Host` names for requests that arrive without TLS or through a proxy. IP addresses and `localhost` are
   * always allowed.
   */
  readonly hosts?: readonly string[] | undefined;
  /** Receives errors thrown by `allow`, and other errors that visitors must not see. Default: a process warning. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Maximum jobs per page. It is small because each job may be a megabyte in size. */
const PAGE_SIZE = 50;

/**
 * A button's action. A single-job action resolves with whether the job was found. A bulk action resolves with the
 * number of affected jobs.
 */
type Action = (
  queue: QueueControl<unknown>,
  getParameter: (name: string) => string,
  context: { readonly catalogue: Catalogue; readonly request: IncomingMessage },
) => Promise<boolean | number>;

const BUTTON_ACTIONS: Readonly<Record<ButtonAction, Action>> = {
  retry: (queue, getParameter) => queue.retry({ handle: getParameter('handle') }),
  discard: (queue, getParameter) => queue.discard({ handle: getParameter('handle') }),
  cancel: (queue, getParameter) =>
    queue.cancel({ handle: getParameter('handle') }, { running: getParameter('begun') === 'true' }),
  unwind: (queue, getParameter) => queue.cancel({ handle: getParameter('handle') }, { unwind: true }),
  send: (_, getParameter, { catalogue, request }) =>
    catalogue.send(getParameter('queue'), getParameter('handle'), {
      name: getParameter('name'),
      ...parseMessage(request),
    }),
  'cancel-all': (queue) => queue.cancelAll(),
  'retry-all': (queue) => queue.retryAll(),
  'discard-all': (queue) => queue.discardAll(),
  // A missing `age` parameter is passed as the empty string, which `discardAll` rejects. Passing `undefined` would
  // discard all failed jobs.
  expire: (queue, getParameter) => queue.discardAll({ olderThan: getParameter('age') }),
  pause: (queue) => queue.pause().then(() => true),
  resume: (queue) => queue.resume().then(() => true),
};

interface PageResponse {
  readonly status: number;
  readonly title?: string;
  readonly main?: Html;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Returns a handler for `node:http` or Express that serves the page, whatever the path of the request is.
 *
 * @param store The store that holds the queues, with the same `prefix` as their producers and workers.
 * @param options Who may use the page, and which queues it shows. `allow` is required.
 */
export function queuePage<Request extends IncomingMessage = IncomingMessage>(
  store: BasicStore,
  options: QueuePageOptions<Request>,
): (request: Request, response: ServerResponse) => void {
  checkOptions('queuePage', options, ['queues', 'onError'], {
    allow: requireType('function'),
    // `RequestGuard` checks the hosts.
    hosts: () => undefined,
  });
  const { allow, onError = (error) => process.emitWarning(`The queue page has failed: ${String(error)}`) } = options;
  checkFunction(allow, 'The option allow of queuePage, which authorizes requests,');
  const guard = new RequestGuard(options.hosts);
  const catalogue = new Catalogue('queuePage', store, options.queues);
  const isAllowed = async (request: Request, access: Access): Promise<boolean> =>
    (await allow(request, access)) === true;

  const respond = async (request: Request): Promise<PageResponse> => {
    const isMutation = request.method === 'POST';
    const rejection = guard.findRejectionReason(request, isMutation);
    if (rejection !== null) return errorPage(403, rejection);
    if (!(await isAllowed(request, 'look'))) return errorPage(403, 'You may not see this page.');
    if (!isMutation && request.method !== 'GET' && request.method !== 'HEAD') {
      return { ...errorPage(405, 'Method not allowed.'), headers: { allow: 'GET, HEAD, POST' } };
    }
    const mayChange = await isAllowed(request, 'change');
    if (isMutation && !mayChange) return errorPage(403, 'You may look at the queues, but not change them.');
    const query = parseQuery(request);
    return (isMutation ? handleAction(catalogue, request) : handleView(catalogue, query, mayChange)).catch(
      (error: unknown) => storeErrorPage(error, parsePress(request)),
    );
  };

  return (request, response) => {
    const handleError = (error: unknown): PageResponse => {
      onError(error);
      return errorPage(500, "Internal error. See the application's log for details.", parsePress(request));
    };
    void respond(request)
      .catch(handleError)
      .then(({ status, title = 'Queues', main, headers }) => {
        // The application may already have responded, for example in `allow`.
        if (response.headersSent) return;
        response.writeHead(status, { ...HEADERS, ...headers });
        response.end(main === undefined ? '' : renderDocument(title, main));
      })
      .catch(() => response.destroy());
  };
}

async function handleView(catalogue: Catalogue, query: URLSearchParams, isEditable: boolean): Promise<PageResponse> {
  const route = parseRoute(query);
  if (!query.has('queue') && route.job !== '') return redirectToJob(catalogue, route.job);
  if (!query.has('queue')) return { status: 200, main: renderOverview(await catalogue.countAll()) };
  const queue = catalogue.queue(route.queue, isEditable);
  if (queue === null) return errorPage(404, 'The page has no such queue.');
  const [counts, jobs, oldJobCount] = await Promise.all([
    loadCounts(queue),
    loadJobs(queue, route),
    isEditable ? 0 : queue.countOldJobs(),
  ]);
  const outcome = { name: query.get('outcome') ?? '', count: Number(query.get('count')), jobId: query.get('id') };
  const showsQueue = (name: string): boolean => catalogue.isSelected(name);
  const main = renderQueue({ route, counts, jobs, isEditable, showsQueue, outcome, oldJobCount });
  return { status: 200, title: `${route.queue} · Queues`, main };
}

async function redirectToJob(catalogue: Catalogue, id: string): Promise<PageResponse> {
  const queue = await catalogue.findQueueOf(id);
  if (queue === null)
    return errorPage(404, 'No queue of this page has that job. It has ended, or it is in another queue.');
  return { status: 303, headers: { location: buildJobUrl(queue, id) } };
}

/** The failed children of a removed parent stay in the counts until a worker has handled that parent's check. */
async function loadCounts(queue: QueueControl<unknown>): Promise<QueueCounts> {
  const counts = await queue.counts();
  if (counts.pendingChecks === 0 || counts.failedChildren === undefined) return counts;
  const failedChildren: FailedChild[] = [];
  for (const parentId of new Set(counts.failedChildren.map((child) => child.parentId))) {
    const waits = (await queue.inspect(parentId, PAGE_SIZE)).flatMap((parent) => parent.waits ?? []);
    failedChildren.push(...waits.flatMap(({ children }) => children?.failed ?? []));
    if (failedChildren.length > MAX_NAMED_JOBS) break;
  }
  return { ...counts, failedChildren };
}

async function loadJobs(queue: QueueControl<unknown>, { list, from, job }: Route): Promise<JobListing> {
  if (job !== '') return { list: 'found', jobs: await findJobs(queue, job) };
  switch (list) {
    case 'waiting':
      return { list, ...(await queue.listWaitingPage(from, PAGE_SIZE)) };
    case 'running':
      return { list, ...(await queue.listRunningPage(from, PAGE_SIZE)) };
    case 'failed':
      return { list, ...(await queue.listFailedPage(from, PAGE_SIZE)) };
  }
}

/** Browsers normalize the line breaks in a form's field, so each kind of line break is tried. */
async function findJobs(queue: QueueControl<unknown>, id: string): Promise<InspectedJob[]> {
  const ids = new Set([id, ...['\n', '\r\n', '\r'].map((lineBreak) => id.replace(/\r\n?|\n/g, lineBreak))]);
  return (await Promise.all([...ids].map((each) => queue.inspect(each, PAGE_SIZE)))).flat();
}

async function handleAction(catalogue: Catalogue, request: IncomingMessage): Promise<PageResponse> {
  const query = parseQuery(request);
  const route = parseRoute(query);
  const queue = catalogue.queue(route.queue, true);
  if (queue === null) return errorPage(404, 'The page has no such queue.');
  const press = parsePress(request);
  if (press === null) return errorPage(400, 'The page has no such button.');
  const { action, jobId } = press;
  const result = await BUTTON_ACTIONS[action](queue, (name) => query.get(name) ?? '', { catalogue, request });
  const outcome = result === false || result === 0 ? `no-${action}` : action;
  const count = typeof result === 'number' ? { count: String(result) } : {};
  // Post/Redirect/Get: a reload does not repeat the action.
  return {
    status: 303,
    headers: { location: buildUrl(route, { outcome, ...count, ...(jobId !== null && { id: jobId }) }) },
  };
}

function parseQuery({ url = '' }: IncomingMessage): URLSearchParams {
  return new URLSearchParams(/\?(.*)/s.exec(url)?.[1]);
}

function parseMessage({ headers }: IncomingMessage): { readonly id: string; readonly value: unknown } {
  const fields = new URLSearchParams(String(headers[MESSAGE_HEADER] ?? ''));
  const id = fields.get('id');
  if (id === null)
    throw misuseError(
      `The request lacks the header ${MESSAGE_HEADER}. Enable JavaScript, and let proxies forward that header.`,
    );
  try {
    return { id, value: JSON.parse(fields.get('json') ?? '') };
  } catch {
    throw misuseError('The message is not JSON, so it was not sent. A string needs double quotes, as in "yes".');
  }
}

function parsePress(request: IncomingMessage): Press | null {
  const query = parseQuery(request);
  const action = query.get('do') ?? '';
  if (request.method !== 'POST' || !Object.hasOwn(BUTTON_ACTIONS, action)) return null;
  return { action: action as ButtonAction, jobId: query.get('id') };
}

function parseRoute(query: URLSearchParams): Route {
  const list = LIST_NAMES.find((each) => each === query.get('list')) ?? 'waiting';
  return { queue: query.get('queue') ?? '', list, from: query.get('from') ?? '', job: query.get('job') ?? '' };
}

function errorPage(status: number, text: string, press: Press | null = null): PageResponse {
  return { status, main: status >= 500 ? renderTransientError(text, press) : renderError(text) };
}

/** Shows a store error to the visitor. This is safe, because the visitor is already allowed to see the jobs. */
function storeErrorPage(error: unknown, press: Press | null): PageResponse {
  if (!(error instanceof ClientError)) throw error;
  const advice =
    error.outcome === 'unknown' ? ' The change may have been applied, fully or in part. Check before you retry.' : '';
  return errorPage(error.code === 'Misused' ? 400 : 503, `${error.message}${advice}`, press);
}
