/** Saves the page's run, or the file in the Runs view, as a self-contained HTML page. */

import { type ReportContent, renderReport } from '../report/content.ts';
import type { RunStore } from '../run/store.ts';
import { createReplayRequest, currentLink, fileViewer } from '../views/runs/open-files.ts';
import type { OpenedFile, WorkerResponse } from '../views/runs/opened-file.ts';
import { download, toFileName } from './download.ts';
import { shareableLink } from './shareable-link.ts';

/** A longer run is truncated to its last `MAX_SAVED_STEPS` steps. */
const MAX_SAVED_STEPS = 30_000;

export async function saveRun(run: RunStore, view: string): Promise<void> {
  const isFile = view === 'runs';
  const openedFile = isFile ? fileViewer.openedFile.peek() : await replayInWorker(run);
  if (openedFile === null) throw new Error('Open a file first. There is nothing to save yet.');
  // `told` is the replayed run with its recorded steps, or null if the file is a history or a log.
  const { told } = openedFile;
  const shown =
    told === null ? { opened: openedFile } : { told: { ...told, steps: told.steps.slice(-MAX_SAVED_STEPS) } };
  const link = isFile ? await currentLink() : run.toUrlFragment(view);
  const content: ReportContent = { shown, hints: [], link: shareableLink(link) };
  const response = await fetch('./report.html');
  if (!response.ok) throw new Error('The template report.html is missing. Build it with: npm run lab');
  const page = await renderReport(await response.text(), content);
  download(toFileName(openedFile.finding.title, 'html'), new Blob([page], { type: 'text/html' }));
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
