/** The views of the queue dashboard: all queues, one queue with a list of its jobs, or an error. */
import type { InspectedJob, ListedJob, QueueCounts, WaitingDetails } from '../queue/control/control.ts';
import type { Page } from '../queue/control/lookup.ts';
import type { FailedChild, FinishedStep, JobDetails, OpenWait } from '../store/types.ts';
import type { UnreadMessage, WorkflowDetails } from '../store/workflow-types.ts';
import type { CountedQueue } from './catalogue.ts';
import { type Html, html } from './document.ts';

export const LIST_NAMES = ['waiting', 'running', 'failed'] as const;
type ListName = (typeof LIST_NAMES)[number];
export type ButtonAction =
  | 'retry'
  | 'discard'
  | 'cancel'
  | 'unwind'
  | 'send'
  | 'cancel-all'
  | 'retry-all'
  | 'discard-all'
  | 'expire'
  | 'pause'
  | 'resume';

/** The part of a queue that a URL selects. */
export interface Route {
  readonly queue: string;
  readonly list: ListName;
  /** The pagination cursor: where the page of jobs begins, or the empty string. */
  readonly from: string;
  /** The id of the job that is shown instead of the list, or the empty string. */
  readonly job: string;
}

type WaitingJob = ListedJob<'waiting'> & WaitingDetails;

export type JobListing =
  | { readonly list: 'found'; readonly jobs: readonly InspectedJob[] }
  | ({ readonly list: 'waiting' } & Page<WaitingJob>)
  | ({ readonly list: 'running' } & Page<ListedJob<'running'>>)
  | ({ readonly list: 'failed' } & Page<ListedJob<'failed'>>);

/** What a job's row needs to know about its page. */
interface RowContext {
  readonly route: Route;
  readonly isEditable: boolean;
  /** Whether the option `queues` includes a queue. Any other queue and its jobs are neither named nor linked. */
  readonly showsQueue: (name: string) => boolean;
}

/** The fields that the rows of all lists have. */
type RowJob = Pick<JobDetails<unknown>, 'id' | 'handle' | 'key' | 'value'> & WorkflowDetails & WaitingDetails;

type RelatedJob = NonNullable<RowJob['parent']>;

interface QueueState extends RowContext {
  readonly counts: QueueCounts;
  readonly jobs: JobListing;
  /**
   * The result of the last action. It comes from the URL and is untrusted, so it only selects a predefined message, and
   * the job's id is set apart from that.
   */
  readonly outcome: { readonly name: string; readonly count: number; readonly jobId: string | null };
  /** How many jobs the lists lack, because only a visitor who may change the queue converts them. */
  readonly oldJobCount: number;
}

const LABELS = { waiting: 'Waiting', running: 'Running', failed: 'Failed' } as const;
const EMPTY_MESSAGES = {
  waiting: 'No jobs are waiting.',
  running: 'No jobs are running.',
  failed: 'No job has failed permanently.',
} as const;
/** The message shown after each action. The prefix `no-` means that the action had no effect. */
const OUTCOME_MESSAGES = new Map<string, (count: number) => string>([
  ['retry', () => 'The job was requeued, and its attempt count was reset.'],
  ['discard', () => 'The job is discarded.'],
  ['cancel', () => 'The job is cancelled.'],
  ['unwind', () => 'The job is cancelled. If it has begun, it stays until a worker has unwound it.'],
  ['send', () => 'The message is stored.'],
  ['cancel-all', (count) => `Cancelled ${pluralize(count, 'waiting job')}.`],
  ['retry-all', (count) => `Requeued ${pluralize(count, 'failed job')}.`],
  ['discard-all', (count) => `Discarded ${pluralize(count, 'failed job')}.`],
  ['expire', (count) => `Discarded ${pluralize(count, 'failed job')}.`],
  ['no-retry', () => 'Nothing changed: the job is no longer in the failed list.'],
  ['no-discard', () => 'Nothing changed: the job is no longer in the failed list.'],
  ['no-cancel', () => 'The job was not cancelled: it has started or ended meanwhile, or it was replaced or removed.'],
  ['no-unwind', () => 'The job was not cancelled: it has ended meanwhile, or it was replaced or removed.'],
  ['no-send', () => 'Nothing changed: the job has ended, or a newer job with its id gets the messages.'],
  ['no-cancel-all', () => 'Nothing changed: no job is waiting, except children and jobs that have begun their steps.'],
  ['no-retry-all', () => 'Nothing changed: no failed job is left.'],
  ['no-discard-all', () => 'Nothing changed: no failed job is left.'],
  ['no-expire', () => 'Nothing changed: no job is known to have failed that long ago.'],
]);
const ACTION_NAMES: Readonly<Record<ButtonAction, string>> = {
  retry: 'Retrying the job',
  discard: 'Discarding the job',
  cancel: 'Cancelling the job',
  unwind: 'Cancelling the job',
  send: 'Sending a message to the job',
  'cancel-all': 'Cancelling all waiting jobs',
  'retry-all': 'Retrying all failed jobs',
  'discard-all': 'Discarding all failed jobs',
  expire: 'Expiring failed jobs',
  pause: 'Pausing the queue',
  resume: 'Resuming the queue',
};
/** The choices for expiring failed jobs. */
const EXPIRY_AGES = { '1h': '1 hour', '1d': '1 day', '7d': '7 days', '30d': '30 days' } as const;
/** Maximum characters shown of a value or a progress report. Errors are shown in full. */
const MAX_SHOWN_CHARS = 10_000;
const MAX_PREVIEW_CHARS = 200;
/** Maximum jobs that one sentence names. */
export const MAX_NAMED_JOBS = 5;
const HIDDEN_JOB = 'a job in a queue that this page does not show';
/** What the removal of a child does to a parent that still waits for it. */
const PARENT_FATE =
  "is dead-lettered once its other children have ended, and no retry can mend that. With onFailure: 'throw', its fanOut throws ChildFailed instead.";

export function buildUrl(
  { queue, list, from, job }: Pick<Route, 'queue' | 'list'> & Partial<Route>,
  extra: Readonly<Record<string, string>> = {},
): string {
  return `?${new URLSearchParams({ queue, list, ...(from ? { from } : {}), ...(job ? { job } : {}), ...extra })}`;
}

export function buildJobUrl(queue: string, job: string): string {
  return buildUrl({ queue, list: 'waiting', job });
}

export function renderError(text: string): Html {
  return html`<h1><a href="?">Queues</a></h1><p class="lead">${text}</p>`;
}

/** A press of a button, and the id of the job in whose row it stands. */
export interface Press {
  readonly action: ButtonAction;
  readonly jobId: string | null;
}

/**
 * An error that the page's script replaces with the requested view once that loads. The error of an action then stays,
 * because it says whether the action may have been applied.
 */
export function renderTransientError(text: string, press: Press | null): Html {
  const job = press?.jobId != null && html` ${renderJobId(press.jobId)}`;
  return html`<h1><a href="?">Queues</a></h1>
${press !== null && html`<p id="action-error" class="note ask" role="alert">${ACTION_NAMES[press.action]}${job} ended with an error: ${text}</p>`}
<div id="error" data-live>${press === null && html`<p class="lead">${text}</p>`}<p class="end quiet">This page loads again by itself.</p></div>`;
}

// ── all queues ────────────────────────────────────────────────────────────────────────────────────────────────

export function renderOverview(queues: readonly CountedQueue[]): Html {
  const sum = (list: ListName): number => queues.reduce((jobs, queue) => jobs + queue[list], 0);
  const table = html`<p class="lead">${pluralize(sum('waiting'), 'job')} waiting, ${formatNumber(sum('running'))} running, ${formatNumber(sum('failed'))} failed.</p>
<table>
<thead><tr>${['Queue', ...Object.values(LABELS), 'Longest wait', 'Workers'].map((label) => html`<th scope="col">${label}</th>`)}</tr></thead>
<tbody>${queues.map(renderQueueRow)}</tbody>
</table>`;
  const emptyMessage = html`<p class="lead">This store has no queues. A queue appears with its first job or worker, if the program uses the same prefix as this page.</p>`;
  return html`<h1>Queues</h1><div id="queues" data-live>${queues.length === 0 ? emptyMessage : table}</div>`;
}

function renderQueueRow(queue: CountedQueue): Html {
  const { name, isPaused, oldestReadyAgeMs, workers } = queue;
  const listUrl = (list: ListName): string => buildUrl({ queue: name, list });
  const warning = isPaused ? 'paused' : lacksWorker(queue) && 'no worker';
  const cell = (list: ListName): Html =>
    html`<td data-label="${LABELS[list]}" class="${countClass(list, queue)}"><a href="${listUrl(list)}">${formatNumber(queue[list])}</a></td>`;
  return html`<tr>
<th scope="row"><a href="${listUrl('waiting')}"><bdi>${name}</bdi></a> ${warning && html`<span class="ask small">${warning}</span>`}</th>
${LIST_NAMES.map(cell)}
<td data-label="Longest wait">${oldestReadyAgeMs === null ? html`<span class="quiet">–</span>` : formatDuration(oldestReadyAgeMs)}</td>
<td data-label="Workers" class="${workers === 0 && 'quiet'}">${formatNumber(workers)}</td>
</tr>`;
}

function lacksWorker({ workers, oldestReadyAgeMs, pendingChecks }: QueueCounts): boolean {
  return workers === 0 && (oldestReadyAgeMs !== null || pendingChecks > 0);
}

function countClass(list: ListName, counts: QueueCounts): string {
  if (counts[list] === 0) return 'quiet';
  return list === 'failed' ? 'bad' : '';
}

// ── one queue ─────────────────────────────────────────────────────────────────────────────────────────────────

export function renderQueue(state: QueueState): Html {
  const { route, counts, jobs, isEditable, outcome } = state;
  const tab = (list: ListName): Html =>
    html`<a href="${buildUrl({ queue: route.queue, list })}" ${list === route.list && route.job === '' && html`aria-current="page"`}><b class="${countClass(list, counts)}">${formatNumber(counts[list])}</b> ${LABELS[list]}</a>`;
  const pauseButton = counts.isPaused ? renderButton(route, 'resume', 'Resume') : renderButton(route, 'pause', 'Pause');
  const note = OUTCOME_MESSAGES.get(outcome.name)?.(outcome.count);
  const hasBulkButtons = isEditable && jobs.list !== 'found' && counts[jobs.list] > 0;
  return html`<a href="?">All queues</a>
<div id="counts" data-live>
<div class="row head"><h1><bdi>${route.queue}</bdi></h1>${isEditable && pauseButton}</div>
<p class="lead">${renderHealth(counts)}</p>${renderHoldUps(state)}
<nav class="lists" aria-label="Jobs">${LIST_NAMES.map(tab)}</nav>
</div>
${note !== undefined && html`<p class="note ${outcome.name.startsWith('no-') && 'ask'}" role="status">${note}${outcome.jobId !== null && html` Its id: ${renderJobId(outcome.jobId)}`}</p>`}
<div class="tools">${renderSearchForm(route)}<div id="bulk" data-live>${hasBulkButtons && renderBulkButtons(state)}</div></div>
<div id="jobs" data-live>${renderList(state)}</div>`;
}

function renderHealth(counts: QueueCounts): Html {
  const { isPaused, workers } = counts;
  const waitText = describeReadyJobs(counts);
  if (isPaused) return html`<span class="ask">Paused: workers take no jobs.</span> ${waitText}`;
  if (workers === 0)
    return html`<span class="${lacksWorker(counts) && 'ask'}">No workers are running.</span> ${waitText}`;
  return html`${pluralize(workers, 'worker')} ${workers === 1 ? 'runs' : 'run'}. ${waitText}`;
}

function describeReadyJobs({ oldestReadyAgeMs, pendingChecks, workers }: QueueCounts): string {
  if (oldestReadyAgeMs !== null) return `The oldest ready job has waited ${formatDuration(oldestReadyAgeMs)}.`;
  if (workers > 0 || pendingChecks === 0) return 'No job is ready.';
  return 'A message, the end of a child or a cancellation waits for a worker.';
}

/** A job counts as suspended until a worker claims it, so these counts do not say that it still waits for anything. */
function renderHoldUps(state: QueueState): Html | false {
  const { waits = {}, retrying, failedChildren = [] } = state.counts;
  const suspensions = Object.entries<number>(waits).flatMap(([type, count]) =>
    count === 0 ? [] : `${formatNumber(count)} in ${type}`,
  );
  const sentences = [
    suspensions.length > 0 && `Suspended jobs: ${suspensions.join(', ')}.`,
    retrying > 0 && `${pluralize(retrying, 'job')} ${retrying === 1 ? 'has' : 'have'} a retry pending.`,
    renderFailedChildren(failedChildren, state),
  ].filter((sentence) => sentence !== false);
  return sentences.length > 0 && html`<p>${join(sentences, ' ')}</p>`;
}

function renderFailedChildren(children: readonly FailedChild[], context: RowContext): Html | false {
  return (
    children.length > 0 &&
    html`<span class="bad">Failed children, which hold up their parents:</span> ${renderJobLinks(children, context)}.`
  );
}

function renderJobLinks(jobs: readonly RelatedJob[], context: RowContext): Html {
  const links = jobs.slice(0, MAX_NAMED_JOBS).map((job) => renderJobLink(job, context));
  return html`${join(links, ', ')}${jobs.length > MAX_NAMED_JOBS && ', and more'}`;
}

function renderJobLink({ queue, id }: RelatedJob, { showsQueue }: RowContext): Html | string {
  if (!showsQueue(queue)) return HIDDEN_JOB;
  return html`<a href="${buildJobUrl(queue, id)}"><bdi>${toPreview(id)}</bdi></a> in <bdi>${queue}</bdi>`;
}

function renderJobId(id: string): Html {
  return html`<code><bdi>${toPreview(id)}</bdi></code>`;
}

function renderList(state: QueueState): Html {
  const { route, counts, jobs: listing, oldJobCount } = state;
  const items = renderItems(listing, state);
  const renderOr = (emptyText: string): Html =>
    items.length === 0 ? html`<p class="end quiet">${emptyText}</p>` : html`<ol>${items}</ol>`;
  if (oldJobCount > 0 && listing.list !== 'failed') {
    const note = `Not listed: ${pluralize(oldJobCount, 'job')} in the layout of an earlier release. A worker converts such jobs when it starts.`;
    const pagination = listing.list !== 'found' && renderPagination(route, listing.next);
    return html`${items.length > 0 && html`<ol>${items}</ol>`}<p class="end quiet">${note}</p>${pagination}`;
  }
  if (listing.list === 'found')
    return renderOr('No waiting, running or failed job has this id. Completed jobs are stored only with keepResult.');
  const { list, next } = listing;
  if (route.from !== '') return html`${renderOr('This page has no jobs left.')}${renderPagination(route, next)}`;
  // The counts and the jobs are read at different revisions. The next refresh reconciles them.
  const firstPage = renderOr(counts[list] === 0 ? EMPTY_MESSAGES[list] : 'The jobs have just changed.');
  if (next === null) return firstPage;
  return html`${firstPage}<p class="end quiet">These are the first ${items.length} of ${formatNumber(counts[list])}.</p>${renderPagination(route, next)}`;
}

function renderItems(listing: JobListing, context: RowContext): Html[] {
  switch (listing.list) {
    case 'found':
      return listing.jobs.map((job) => renderFoundJob(job, context));
    case 'waiting':
      return listing.jobs.map((job) => renderWaitingJob(job, context));
    case 'running':
      return listing.jobs.map((job) => renderRunningJob(job, context));
    case 'failed':
      return listing.jobs.map((job) => renderFailedJob(job, context));
  }
}

/** The field is a `textarea`, because an `input` drops line breaks. The HTML parser drops only the first one. */
function renderSearchForm({ queue, list, job }: Route): Html {
  return html`<form class="find" role="search">
<input type="hidden" name="queue" value="${queue}"><input type="hidden" name="list" value="${list}">
<label for="job" class="quiet">Job id</label><textarea id="job" name="job" rows="1" spellcheck="false">\n${job}</textarea><button>Find</button>
</form>`;
}

/** The confirmations give no count, because more jobs may arrive before the user confirms. */
function renderBulkButtons(state: QueueState): Html | false {
  const { queue, list } = state.route;
  if (list === 'running') return false;
  const route = { queue, list, from: '', job: '' };
  if (list === 'waiting') {
    const warning =
      'Every waiting or delayed job of this queue is removed, including those on other pages. Children of other jobs stay, and so do jobs that have begun their steps.';
    return html`<div class="buttons">${renderConfirmation('Cancel all', warning, renderButton(route, 'cancel-all', 'Cancel all waiting jobs'))}</div>`;
  }
  const retryButton = renderButton(route, 'retry-all', 'Retry all failed jobs');
  const expireButtons = Object.entries(EXPIRY_AGES).map(([age, label]) =>
    renderButton(route, 'expire', `Older than ${label}`, { age }),
  );
  const discardButton = renderButton(route, 'discard-all', 'Discard all failed jobs');
  const parentWarning = renderBulkParentWarning(state);
  const retryWarning = html`Every failed job of this queue runs again, including those on other pages. A parent that has failed because its child was cancelled or discarded fails again at once.`;
  return html`<div class="buttons">
${renderConfirmation('Retry all', retryWarning, retryButton)}
${renderConfirmation('Expire', html`Jobs that failed longer ago than the chosen age are removed permanently.${parentWarning}`, html`${expireButtons}`)}
${renderConfirmation('Discard all', html`Every failed job of this queue will be removed permanently, including those on other pages.${parentWarning}`, discardButton)}
</div>`;
}

function renderBulkParentWarning(state: QueueState): Html | false {
  const jobs: readonly RowJob[] = state.jobs.jobs;
  const parents = new Map(
    jobs.flatMap(({ parent }) => (parent === undefined ? [] : [[JSON.stringify(parent), parent]])),
  );
  if (parents.size === 0 && jobs.length >= state.counts.failed) return false;
  const names =
    parents.size > 0 &&
    html` The jobs on this page include children of ${renderJobLinks([...parents.values()], state)}.`;
  return html`${names} A parent that waits for a discarded child ${PARENT_FATE}`;
}

function renderPagination(route: Route, next: string | null): Html {
  return html`<nav class="row end" aria-label="Pages">
<span>${route.from !== '' && html`<a href="${buildUrl({ ...route, from: '' })}">First page</a>`}</span>
${next !== null && html`<a href="${buildUrl({ ...route, from: next })}">Next page</a>`}
</nav>`;
}

// ── jobs ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** Renders the result of a search by id. */
function renderFoundJob(job: InspectedJob, context: RowContext): Html {
  switch (job.state) {
    case 'waiting':
    case 'delayed':
      return renderWaitingJob({ ...job, dueMs: job.dueMs ?? Number.POSITIVE_INFINITY }, context);
    case 'running':
      return renderRunningJob(job, context);
    case 'failed':
      return renderFailedJob({ ...job, error: job.error ?? '', attempts: job.attempt || undefined }, context);
    case 'done':
      return renderCompletedJob(job, context);
  }
}

function renderCompletedJob(job: InspectedJob, context: RowContext): Html {
  const facts = [renderPastTime(job.finishedMs, (elapsed, date) => `completed ${elapsed} ago, at ${date}`)];
  const result = truncate(JSON.stringify(job.result) ?? 'none', MAX_SHOWN_CHARS);
  return renderJob(job, context, { facts, details: html`<p class="more">Result: <code>${result}</code></p>` });
}

function renderWaitingJob(job: WaitingJob, context: RowContext): Html {
  const facts = [
    describeWaitingState(job),
    job.attempt > 0 && `${pluralize(job.attempt, 'attempt')} so far`,
    job.attempt === 0 && job.parent !== undefined && job.hasStartedNoStep === true && 'not started',
    job.priority !== undefined && `${job.priority} priority`,
  ];
  const details = job.error !== undefined && renderJobError(job.error);
  return renderJob(job, context, { facts, details, buttons: renderCancellation(job, false, context) });
}

function describeWaitingState(job: WaitingJob): Html | string | false {
  const { dueMs, waits = [], isSuspended } = job;
  if (dueMs <= Date.now()) return renderTime(dueMs, (elapsed) => `has waited ${elapsed}`);
  if (!isSuspended) return renderTime(dueMs, (elapsed) => `due in ${elapsed}`);
  // The waits of a suspended job have their own times.
  const canGoOn = job.isCancellationPending
    ? waits.every((wait) => wait.type !== 'fanOut' || hasEnded(wait, job))
    : waits.some((wait) => hasEnded(wait, job));
  return canGoOn ? 'waits for a worker' : 'suspended';
}

function renderRunningJob(job: ListedJob<'running'>, context: RowContext): Html {
  const facts = [
    renderPastTime(job.startedMs, (elapsed) => `running for ${elapsed}`) || 'running',
    `attempt ${job.attempt}`,
  ];
  const details = job.progress !== undefined && renderJobProgress(job.progress);
  return renderJob(job, context, { facts, details, buttons: renderCancellation(job, true, context) });
}

function renderFailedJob(job: ListedJob<'failed'>, context: RowContext): Html {
  const facts = [
    renderPastTime(job.failedMs, (elapsed, date) => `failed ${elapsed} ago, at ${date}`) || 'failed',
    job.attempts !== undefined && pluralize(job.attempts, 'attempt'),
  ];
  const parameters = toJobParameters(job);
  const warning = html`The job and its error will be removed permanently.${renderParentWarning(job, context)}`;
  const discardButton = renderButton(context.route, 'discard', 'Discard this job', parameters);
  const buttons = html`${renderRetry(job, context)}${renderConfirmation('Discard', warning, discardButton)}`;
  return renderJob(job, context, {
    facts,
    details: renderJobError(job.error, job.details),
    buttons,
    isDeadLetter: true,
  });
}

function renderRetry(job: RowJob, { route }: RowContext): Html {
  const endedFanOut = job.waits?.find((wait) => wait.type === 'fanOut' && hasEnded(wait, job));
  if (endedFanOut === undefined) return renderButton(route, 'retry', 'Retry', toJobParameters(job));
  const warning = html`A retry does not run the children of <code>${endedFanOut.name}</code> again. If this job has failed because one of them was cancelled or discarded, it fails again at once.`;
  return renderConfirmation('Retry', warning, renderButton(route, 'retry', 'Retry this job', toJobParameters(job)));
}

function renderCancellation(job: RowJob, isRunning: boolean, context: RowContext): Html {
  const { route } = context;
  const parameters = toJobParameters(job);
  const warning = html`${describeRemoval(job, isRunning)}${renderParentWarning(job, context)}`;
  if (job.hasStartedNoStep === true) {
    // Neither action removes a job halfway if it has started since the page was loaded. A plain `cancel` spares a child.
    const action = job.parent === undefined ? 'cancel' : 'unwind';
    return renderConfirmation('Cancel', warning, renderButton(route, action, 'Cancel this job', parameters));
  }
  const removal = renderButton(route, 'cancel', 'Cancel this job', { ...parameters, begun: 'true' });
  const unwinding =
    job.steps !== undefined &&
    job.isCancelled !== true &&
    html`<p>Or unwind the job: its handler and its children get the error <code>Cancelled</code>, and can undo their steps.</p>${renderButton(route, 'unwind', 'Cancel and unwind', parameters)}`;
  return renderConfirmation('Cancel', warning, html`${removal}${unwinding}`);
}

function describeRemoval(job: RowJob, isRunning: boolean): string {
  const children = job.waits?.some(({ type }) => type === 'fanOut') ? ' Its children go on.' : '';
  if (isRunning) return `The job's signal is aborted. It is removed halfway, and nothing is undone.${children}`;
  if (job.hasStartedNoStep === true) return 'The job is removed, and never runs.';
  return `The job has begun its steps. It is removed halfway, and nothing is undone.${children}`;
}

function renderParentWarning({ parent }: RowJob, context: RowContext): Html | false {
  return (
    parent !== undefined &&
    html` If its parent, ${renderJobLink(parent, context)}, still waits for it, the parent ${PARENT_FATE}`
  );
}

/** The handle selects the job. The id is only for the note that follows. */
function toJobParameters({ handle, id }: RowJob): Record<string, string> {
  return { handle, id: toPreview(id) };
}

/** The parts of a row that depend on the job's state. */
interface RowParts {
  readonly facts: readonly (Html | string | false)[];
  readonly details: Html | false;
  readonly buttons?: Html;
  readonly isDeadLetter?: boolean;
}

function renderJob(
  job: RowJob,
  context: RowContext,
  { facts: stateFacts, details, buttons, isDeadLetter = false }: RowParts,
): Html {
  const { id, key, value, steps = [], messages = [], parent, round } = job;
  // A cancellation ends every wait at once, except a wait for children.
  const waits = (job.waits ?? []).filter(({ type }) => type === 'fanOut' || !job.isCancellationPending);
  const facts = [
    ...stateFacts,
    round !== undefined && `continued ${pluralize(round, 'time')}`,
    key !== undefined && html`key <bdi>${key}</bdi>`,
  ].filter((fact) => fact !== false);
  const hasForm = (wait: OpenWait): boolean =>
    context.isEditable && !isDeadLetter && wait.type === 'receive' && !hasEnded(wait, job);
  const workflow = [
    job.isCancelled === true &&
      html`<p class="more ask">Cancelled. The job stays until ${isDeadLetter && 'it is retried and '}a worker has unwound it.</p>`,
    parent !== undefined && html`<p class="more">A child of ${renderJobLink(parent, context)}.</p>`,
    waits.map((wait) => [renderWait(wait, job, context), hasForm(wait) && renderMessageForm(wait, job, context)]),
    messages.length > 0 && renderMessages(messages),
    steps.length > 0 && renderSteps(steps),
  ];
  const text = truncate(JSON.stringify(value, null, 2) ?? '', MAX_SHOWN_CHARS);
  return html`<li><div class="row">
<div>
<h2><bdi>${id}</bdi></h2>
<p class="quiet small">${join(facts, ' · ')}</p>
${details}${workflow}
<details class="more"><summary class="line">Value <code class="once">${toPreview(JSON.stringify(value) ?? '')}</code></summary><pre>${text}</pre></details>
</div>
${context.isEditable && buttons !== undefined && html`<div class="buttons">${buttons}</div>`}
</div></li>`;
}

/** A wait stays open until a worker has stored its end, which may be long after its message, deadline or last child. */
function hasEnded(wait: OpenWait, job: RowJob): boolean {
  const { children, dueMs = Number.POSITIVE_INFINITY } = wait;
  return children === undefined ? hasArrived(wait, job) || dueMs <= Date.now() : children.ended === children.count;
}

function hasArrived({ name, type, dueMs = Number.POSITIVE_INFINITY }: OpenWait, { messages = [] }: RowJob): boolean {
  const oldest = messages.find((message) => message.name === name);
  return type === 'receive' && oldest !== undefined && oldest.sentMs <= dueMs;
}

function renderWait(wait: OpenWait, job: RowJob, context: RowContext): Html {
  const { type, dueMs, children } = wait;
  const name = html`<code>${wait.name}</code>`;
  const date = dueMs !== undefined && renderTime(dueMs, (_, text) => text);
  const describe = (): Html => {
    if (!hasEnded(wait, job)) {
      if (children !== undefined)
        return html`Waits for the children of ${name}: ${renderChildren(children, job, context)}`;
      return html`${type === 'sleep' ? 'Sleeps in' : 'Waits for the message'} ${name}${date && html` until ${date}`}.`;
    }
    if (children !== undefined) return html`All children of ${name} have ended.`;
    if (hasArrived(wait, job)) return html`The message ${name} has arrived.`;
    return type === 'sleep'
      ? html`The sleep ${name} ended at ${date}.`
      : html`The wait for ${name} timed out at ${date}.`;
  };
  return html`<p class="more">${describe()}</p>`;
}

function renderChildren(children: NonNullable<OpenWait['children']>, job: RowJob, context: RowContext): Html {
  const { count, ended, failed, unfinished, queues } = children;
  const summary = html`${formatNumber(ended)} of ${formatNumber(count)} have ended. ${renderFailedChildren(failed, context)}`;
  // Only a search by id reads which children are unfinished.
  if (unfinished === undefined)
    return html`${summary} <a href="${buildJobUrl(context.route.queue, job.id)}">Show the unfinished children</a>`;
  const ids = unfinished.filter((id) => !failed.slice(0, MAX_NAMED_JOBS).some((child) => child.id === id));
  if (ids.length === 0) return summary;
  if (queues?.some(context.showsQueue) === false)
    return html`${summary} The unfinished children are in a queue that this page does not show.`;
  const queue = queues?.length === 1 ? queues[0] : undefined;
  // The parent does not know which of several queues has a child, so that link searches for the id.
  const toUrl = (id: string): string =>
    queue === undefined ? `?${new URLSearchParams({ job: id })}` : buildJobUrl(queue, id);
  const links = ids.map((id) => html`<a href="${toUrl(id)}"><bdi>${id}</bdi></a>`);
  return html`${summary} Unfinished${queue !== undefined && html` in <bdi>${queue}</bdi>`}: ${join(links, ', ')}${count - ended > unfinished.length && ', and more'}.`;
}

/** The page's script sends this form. Its field has no name, so that the value never becomes part of a request body. */
function renderMessageForm({ name }: OpenWait, job: RowJob, { route }: RowContext): Html {
  const action = buildUrl(route, { do: 'send', name, ...toJobParameters(job) });
  return html`<details class="more"><summary class="line">Send <code>${name}</code> …</summary>
<form class="send" method="post" enctype="text/plain" action="${action}"><textarea aria-label="The message as JSON" placeholder="JSON, such as true or &quot;yes&quot;" rows="1" spellcheck="false" required></textarea><button>Send</button></form></details>`;
}

function renderMessages(messages: readonly UnreadMessage[]): Html {
  const lines = messages.map(({ name, value }) => `${name}: ${JSON.stringify(value)}`);
  return renderNamedValues(pluralize(messages.length, 'unread message'), messages, lines);
}

function renderSteps(steps: readonly FinishedStep[]): Html {
  const lines = steps.map(({ name, value, error }) => {
    if (error !== undefined) return `${name} failed: ${error}`;
    return value === undefined ? name : `${name}: ${JSON.stringify(value)}`;
  });
  return renderNamedValues(pluralize(steps.length, 'finished step'), steps, lines);
}

function renderNamedValues(label: string, items: readonly { readonly name: string }[], lines: readonly string[]): Html {
  const names = toPreview(items.map(({ name }) => name).join(', '));
  return html`<details class="more"><summary class="line">${label} <code class="once">${names}</code></summary><pre>${truncate(lines.join('\n'), MAX_SHOWN_CHARS)}</pre></details>`;
}

function renderJobError(error: string, details?: string): Html {
  // A stack trace normally starts with the message. If it does not, show both.
  const text = details?.includes(error) ? details : [error, details].join('\n\n').trimEnd();
  return html`<details class="more"><summary class="line"><span class="bad">Error<span class="once">: ${toPreview(error)}</span></span></summary><pre>${text}</pre></details>`;
}

/**
 * Progress of the form `{ done, total }` gets a progress bar. A bare number gets none, because 1 could mean 100% or 1%.
 */
function renderJobProgress(progress: unknown): Html {
  const { done, total, ...otherFields } = Object(progress) as Record<string, unknown>;
  const toText = (value: unknown): string =>
    truncate(typeof value === 'string' ? value : JSON.stringify(value), MAX_SHOWN_CHARS);
  if (typeof done !== 'number' || typeof total !== 'number')
    return html`<p class="more">Progress: ${toText(progress)}</p>`;
  const extra = Object.keys(otherFields).length > 0 && html` <code>${toText(otherFields)}</code>`;
  return html`<p class="more"><progress aria-label="Progress" value="${done}" max="${total}"></progress>${formatNumber(done)} of ${formatNumber(total)}${extra}</p>`;
}

/**
 * Renders a button as a form with no body; its parameters are in the URL. The `enctype` is plain text, because Fastify
 * rejects the default encoding before any handler runs.
 */
function renderButton(
  route: Route,
  name: ButtonAction,
  label: string,
  params: Readonly<Record<string, string>> = {},
): Html {
  const action = buildUrl(route, { do: name, ...params });
  return html`<form method="post" enctype="text/plain" action="${action}"><button>${label}</button></form>`;
}

/** Puts the buttons for an irreversible action behind a warning. */
function renderConfirmation(label: string, warning: Html | string, buttons: Html): Html {
  return html`<details class="sure" name="sure"><summary>${label} …</summary><div><p>${warning}</p>${buttons}</div></details>`;
}

// ── words and numbers ─────────────────────────────────────────────────────────────────────────────────────────

function join(parts: readonly (Html | string)[], separator: string): Html {
  return html`${parts.map((part, index) => html`${index > 0 && separator}${part}`)}`;
}

function truncate(text: string, max: number): string {
  return text.length <= max ? text : `${text.slice(0, max)} … (${formatNumber(text.length - max)} more characters)`;
}

function toPreview(text: string): string {
  return text.length <= MAX_PREVIEW_CHARS ? text : `${text.slice(0, MAX_PREVIEW_CHARS)} …`;
}

function formatNumber(value: number): string {
  return value.toLocaleString('en');
}

function pluralize(count: number, noun: string): string {
  return `${formatNumber(count)} ${noun}${count === 1 ? '' : 's'}`;
}

type TimeFormatter = (elapsed: string, date: string) => string;

/** Renders a timestamp relative to now. Renders nothing if the stored value is not a valid time. */
function renderTime(ms: number, describe: TimeFormatter, distanceMs = Math.abs(Date.now() - ms)): Html | false {
  if (Number.isNaN(new Date(ms).getTime())) return false;
  const iso = new Date(ms).toISOString();
  const text = describe(formatDuration(distanceMs), iso.replace('T', ' ').replace(/\.\d+Z/, ' UTC'));
  return html`<time datetime="${iso}" title="${iso}">${text}</time>`;
}

/**
 * Renders a past timestamp, or nothing if it is missing, as in jobs stored by an older release. A future time is
 * clamped to now, because the worker's clock may be ahead.
 */
function renderPastTime(ms: number | undefined, describe: TimeFormatter): Html | false {
  return ms !== undefined && renderTime(ms, describe, Math.max(0, Date.now() - ms));
}

function formatDuration(ms: number): string {
  const seconds = ms / 1_000;
  if (seconds < 120) return `${Math.floor(seconds)} s`;
  if (seconds < 2 * 3_600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 48 * 3_600 ? `${Math.floor(seconds / 3_600)} h` : pluralize(Math.floor(seconds / 86_400), 'day');
}
