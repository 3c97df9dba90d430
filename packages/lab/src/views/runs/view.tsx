/**
 * The Runs view: opens a file, explains its violations, and shows where each violation occurs. "The page's run" is the
 * simulation that the lab's other views show (`RunStore`). This view can open that run in place of a file.
 */
import './runs.css';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { ActionButton } from '../../page/action-button.tsx';
import { reportLoadFailure } from '../../page/load-failure.ts';
import type { View, ViewProps } from '../../page/views.ts';
import { formatAddress } from '../../run/address.ts';
import { hasPlannedFaults } from '../../run/setup.ts';
import type { RunStore } from '../../run/store.ts';
import type { FileViewer } from './files.ts';
import { createReplayRequest, currentPlan, fileViewer as viewer } from './open-files.ts';
import type { OpenRequest } from './opened-file.ts';
import { Controls, Diagram, FindingView, Overview, SelectedEvent } from './viewer.tsx';

export const view: View = { Sidebar: TextPanel, Stage: DiagramPanel, canReadState };

/** The view state while a file from the user's computer is open. A link cannot contain that file. */
const LOCAL_FILE = 'local-file';

/** The view state of what is open, or the plan of the page's run. It is not opened again when the user returns. */
let lastOpenedKey = '';

function canReadState(viewState: string): boolean {
  return viewState === LOCAL_FILE || SERVED_FILE.test(viewState) || EXAMPLES.some(({ id }) => id === viewState);
}

/** Opens the files that the user has chosen, or dropped on any view. */
export function openDroppedFiles(run: RunStore, files: readonly File[]): void {
  lastOpenedKey = LOCAL_FILE;
  if (location.hash.startsWith('#runs') && !location.hash.includes('/')) run.viewState.value = LOCAL_FILE;
  else location.hash = `#runs?view=${LOCAL_FILE}`;
  void viewer.openFiles(files);
}

function TextPanel({ run }: ViewProps): JSX.Element {
  useEffect(() => {
    // Pause the page's run, because this view does not show its playback.
    run.pause();
    void openInitialFile(run).catch((error: Error) => viewer.fail(error.message));
  }, [run.viewState.value]);
  return <FilePanel run={run} viewer={viewer} onShowInCluster={() => void showInCluster()} />;
}

function DiagramPanel(): JSX.Element | null {
  if (viewer.errorMessage.value !== '') return null;
  return (
    <>
      <Controls viewer={viewer} />
      <Diagram viewer={viewer} />
      <Overview viewer={viewer} />
    </>
  );
}

/**
 * Opens the first of these that applies:
 * 1. The file or example named in the URL.
 * 2. The page's run, if it has a violation, or comes from a bug search or a trace.
 * 3. A default example.
 */
async function openInitialFile(run: RunStore): Promise<void> {
  const viewState = run.viewState.peek();
  if (viewState !== '') {
    if (viewState === lastOpenedKey) return;
    lastOpenedKey = viewState;
    const [, path, name] = SERVED_FILE.exec(viewState) ?? [];
    if (path !== undefined && name !== undefined) return openServedFile(path, name);
    if (viewState === LOCAL_FILE)
      throw new Error('The file is no longer open: a link cannot contain it. Open it again.');
    return openExample(viewer, viewState);
  }
  const planKey = formatAddress({ view: '', plan: run.plan, atUs: null, selection: '', runHash: '', viewState });
  const isWorthOpening = hasPlannedFaults(run.setup.peek()) || run.recording?.endReason?.violation != null;
  if (!isWorthOpening || planKey === lastOpenedKey) {
    const isIdle = viewer.progress.peek() === null && viewer.errorMessage.peek() === '';
    if (viewer.openedFile.peek() === null && isIdle) await openExample(viewer, 'stale-read');
    return;
  }
  lastOpenedKey = planKey;
  viewer.open(createReplayRequest(run));
}

/** Matches the `PATH/NAME` that `polder lab FILE` puts in the URL to identify the file that it serves. */
const SERVED_FILE = /^(file-[\w-]+)\/(.+)$/;

async function openServedFile(path: string, name: string): Promise<void> {
  const response = await fetch(`./${path}`);
  if (!response.ok) throw new Error(`${name} is no longer served. Run "polder lab" with this file again.`);
  await viewer.openFiles([new File([await response.blob()], name)]);
}

/** Opens the run in the Cluster view, at the selected time. */
async function showInCluster(): Promise<void> {
  const current = await currentPlan();
  if (current === null) return;
  location.hash = formatAddress({ view: 'cluster', ...current, selection: '', runHash: '', viewState: '' });
}

// ── The text column ──────────────────────────────────────────────────────────────────────────────────────────────────

interface FilePanelProps extends ViewProps {
  readonly viewer: FileViewer;
  readonly onShowInCluster: () => void;
}

function FilePanel({ run, viewer, onShowInCluster }: FilePanelProps): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  // `openedFile.told` is the replayed run, or null if the file is not a run.
  const openedFile = viewer.openedFile.value;
  return (
    <div class="file-sidebar">
      <div class="about-file">
        <ErrorMessage viewer={viewer} />
        {openedFile !== null && <p class="file-name">{openedFile.name}</p>}
        {openedFile === null ? (
          <h1>Open a run, and see what went wrong.</h1>
        ) : (
          <FindingView finding={openedFile.finding} viewer={viewer} />
        )}
        <Progress viewer={viewer} />
        <div class="acts">
          {openedFile?.told != null && openedFile.plan !== null && (
            <ActionButton icon="clock" label="Watch it on the cluster" shortcut="Enter" onClick={onShowInCluster} />
          )}
          <ActionButton icon="write" label="Open a file" shortcut="O" onClick={() => input.current?.click()} />
          <input
            ref={input}
            type="file"
            multiple
            class="unseen"
            tabIndex={-1}
            aria-label="File to open"
            onChange={({ currentTarget }) => {
              const files = [...(currentTarget.files ?? [])];
              if (files.length > 0) openDroppedFiles(run, files);
              currentTarget.value = '';
            }}
          />
        </div>
        <p class="hint">
          Or drop one here: a saved run, a trace from polder hunt, a client history (Jepsen, JSON lines), or the logs of
          several processes with vector clocks. It stays in your browser. Examples:{' '}
          {EXAMPLES.map(({ id, name }, i) => (
            <>
              {i > 0 && ', '}
              <button key={id} type="button" onClick={() => (run.viewState.value = id)}>
                {name}
              </button>
            </>
          ))}
          .
        </p>
      </div>
      {viewer.errorMessage.value === '' && <SelectedEvent viewer={viewer} />}
    </div>
  );
}

function Progress({ viewer }: { readonly viewer: FileViewer }): JSX.Element | null {
  const progress = viewer.progress.value;
  if (progress === null) return null;
  const { text, fraction } = progress;
  return (
    <div class="progress" role="status">
      <label>
        {text}… <progress {...(fraction === null ? {} : { value: fraction })} max={1} />
      </label>
      <button type="button" class="text" aria-keyshortcuts="Escape" onClick={() => viewer.stop()}>
        Stop
      </button>
    </div>
  );
}

function ErrorMessage({ viewer }: { readonly viewer: FileViewer }): JSX.Element {
  const text = viewer.errorMessage.value;
  return (
    <div role="alert" class={text === '' ? '' : 'problem'}>
      {text !== '' && <p>{text}</p>}
    </div>
  );
}

// ── Examples, loaded on demand ───────────────────────────────────────────────────────────────────────────────────────

interface Example extends Pick<OpenRequest, 'bug'> {
  readonly id: string;
  readonly name: string;
  readonly file: string;
  readonly load: () => Promise<{ readonly default: string }>;
}

const EXAMPLES: readonly Example[] = [
  {
    id: 'stale-read',
    name: 'a stale read',
    file: 'stale-read.trace.json',
    bug: 'r9-leader-reads-unconfirmed',
    load: () => import('./examples/stale-read.trace.json?raw'),
  },
  {
    id: 'history',
    name: 'a broken history',
    file: 'register.edn',
    bug: null,
    load: () => import('./examples/register.edn?raw'),
  },
  {
    id: 'log',
    name: 'a log of messages',
    file: 'orders.shiviz',
    bug: null,
    load: () => import('./examples/orders.shiviz?raw'),
  },
];

async function openExample(viewer: FileViewer, id: string): Promise<void> {
  const example = EXAMPLES.find((each) => each.id === id);
  if (example === undefined) return;
  const text = (await example.load().catch(reportLoadFailure))?.default;
  if (text === undefined) return;
  viewer.open({
    name: `Example: ${example.file}`,
    source: new TextEncoder().encode(text),
    bug: example.bug,
    ownScenario: null,
  });
}
