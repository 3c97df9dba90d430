/** Saves the page's run, or the file in the Runs view, as a self-contained HTML page. */

import type { StoryStep } from '@polder/core/simulation';
import type { ShownRun } from '../page/views.ts';
import { type ReportContent, renderReport } from '../report/content.ts';
import { countUntil, type MemberState } from '../run/recording.ts';
import type { RunStore } from '../run/store.ts';
import { createReplayRequest, currentLink, fileViewer } from '../views/runs/open-files.ts';
import type { OpenedFile, WorkerResponse } from '../views/runs/opened-file.ts';
import type { ReplayedRun } from '../views/runs/replayed-run.ts';
import { download, toFileName } from './download.ts';
import { shareableLink } from './shareable-link.ts';

/** A longer run is truncated to its last `MAX_SAVED_STEPS` steps. */
const MAX_SAVED_STEPS = 30_000;

export async function saveRun(run: RunStore, view: string, shownRun: ShownRun): Promise<void> {
  const isFile = view === 'runs';
  const openedFile = isFile ? fileViewer.openedFile.peek() : await replayInWorker(run);
  if (openedFile === null) throw new Error('Open a file first. There is nothing to save yet.');
  // `told` is the replayed run with its recorded steps, or null if the file is a history or a log.
  const told = isFile || openedFile.told === null ? openedFile.told : addWhatIsShown(openedFile.told, run, shownRun);
  const shown =
    told === null ? { opened: openedFile } : { told: { ...told, steps: told.steps.slice(-MAX_SAVED_STEPS) } };
  const link = isFile ? await currentLink() : run.toUrlFragment(view);
  const content: ReportContent = { shown, hints: [], link: shareableLink(link) };
  const response = await fetch('./report.html');
  if (!response.ok) throw new Error('The template report.html is missing. Build it with: npm run lab');
  const page = await renderReport(await response.text(), content);
  download(
    toFileName(told?.verdict?.title ?? openedFile.finding.title, 'html'),
    new Blob([page], { type: 'text/html' }),
  );
}

function addWhatIsShown(
  told: ReplayedRun,
  { recording, setup }: RunStore,
  { bug = setup.peek().bug, verdict, lost }: ShownRun,
): ReplayedRun {
  const savedSteps = told.steps.slice(-MAX_SAVED_STEPS);
  const countStates = (states: readonly MemberState[], step: StoryStep | undefined): number =>
    countUntil(states, step?.atUs ?? 0, ({ atUs }) => atUs);
  const memberStates = recording?.members.flatMap((states, member) =>
    states
      .slice(Math.max(0, countStates(states, savedSteps[0]) - 1), countStates(states, savedSteps.at(-1)))
      .map((state) => [member, state] as const),
  );
  return {
    ...told,
    name: bug === undefined ? told.name : `${told.name}, with a bug: ${bug}`,
    ...(verdict === undefined ? {} : { verdict }),
    ...(lost === undefined ? {} : { lost }),
    ...(memberStates === undefined ? {} : { memberStates }),
  };
}

/** Replays the run in a worker, and records its steps for the report. */
function replayInWorker(run: RunStore): Promise<OpenedFile> {
  const worker = new Worker(new URL('../views/runs/worker.ts', import.meta.url), { type: 'module' });
  return new Promise<OpenedFile>((resolve, reject) => {
    worker.onmessage = ({ data }: MessageEvent<WorkerResponse>) => {
      if (data.type === 'opened') resolve(data.opened);
      if (data.type === 'failed') reject(new Error(data.errorMessage));
    };
    worker.onerror = ({ message }) => reject(new Error(`The run cannot be replayed: ${message}`));
    worker.postMessage(createReplayRequest(run));
  }).finally(() => worker.terminate());
}
