/** The Runs view: opens files, explains their violations, and shows where they occur. */
import './runs.css';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { ActionButton } from '../../page/action-button.tsx';
import type { View, ViewProps } from '../../page/views.ts';
import { formatAddress } from '../../run/address.ts';
import { ownScenario } from '../../run/own-scenario.ts';
import type { RunStore } from '../../run/store.ts';
import type { FileViewer } from './files.ts';
import { currentPlan, currentRun, openFiles as files } from './open-files.ts';
import type { ToWorker } from './opened.ts';
import { Controls, Diagram, FindingView, Overview, SelectedEvent } from './viewer.tsx';

export const view: View = { Words: TextPanel, Stage: DiagramPanel };

/** Identifies the last run or served file that this view handled, so that it is not opened again. */
let lastOpenedKey = '';

/** Opens a file that the user has dropped on any view. */
export function openDropped(run: RunStore, file: File): void {
  // The file takes precedence over the page's run.
  lastOpenedKey = JSON.stringify(run.plan);
  void files.openFile(file);
}

function TextPanel({ run }: ViewProps): JSX.Element {
  useEffect(() => {
    // The page's own run is not visible in this view.
    run.pause();
    void openInitial(run).catch((error: Error) => (files.problem.value = error.message));
  }, []);
  return <FilePanel files={files} onWatch={() => void showInCluster()} />;
}

function DiagramPanel(): JSX.Element {
  return (
    <>
      <Controls files={files} />
      <Diagram files={files} />
      <Overview files={files} />
    </>
  );
}

/**
 * Opens the file or example named in the URL. Otherwise opens the page's run, if that run has a violation or comes from
 * a bug search or a trace. Falls back to an example.
 */
async function openInitial(run: RunStore): Promise<void> {
  const [, path, name] = SERVED_FILE.exec(run.viewState.peek()) ?? [];
  if (path !== undefined && name !== undefined && path !== lastOpenedKey) {
    lastOpenedKey = path;
    return openServed(path, name);
  }
  const viewState = run.viewState.peek();
  if (EXAMPLES.some(({ id }) => id === viewState)) {
    // Removes the example's name from the URL, so that a link copied later does not reopen the example.
    run.viewState.value = '';
    lastOpenedKey = JSON.stringify(run.plan);
    return openExample(files, viewState);
  }
  const setup = run.setup.peek();
  // `course` is the source of the run's faults: a bug search, a trace, or none (`calm`).
  const isWorthOpening = setup.course !== 'calm' || run.recording?.ending?.violation != null;
  if (!isWorthOpening || JSON.stringify(run.plan) === lastOpenedKey) {
    if (files.opened.peek() === null && files.progress.peek() === null) await openExample(files, 'stale-read');
    return;
  }
  lastOpenedKey = JSON.stringify(run.plan);
  files.open(currentRun(run));
}

/** `polder lab FILE` serves the file, and names it in the URL. */
const SERVED_FILE = /^(file-[\w-]+)\/(.+)$/;

async function openServed(path: string, name: string): Promise<void> {
  const response = await fetch(`./${path}`);
  if (!response.ok) throw new Error(`${name} is no longer served. Run "polder lab" with this file again.`);
  files.open({
    name,
    source: new Uint8Array(await response.arrayBuffer()),
    bug: null,
    ownScenario: ownScenario.peek(),
  });
}

/** Shows the selected moment in the Cluster view. */
async function showInCluster(): Promise<void> {
  const current = await currentPlan();
  if (current === null) return;
  lastOpenedKey = JSON.stringify(current.plan);
  location.hash = formatAddress({ view: 'cluster', ...current, selection: '', runHash: '', viewState: '' });
}

// ── The text column ──────────────────────────────────────────────────────────────────────────────────────────────────

interface FilePanelProps {
  readonly files: FileViewer;
  /** Called to show the run in the ring of replicas. */
  readonly onWatch: () => void;
}

function FilePanel({ files, onWatch }: FilePanelProps): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  // `opened.told` is the replayed run, or null if the file is not a run.
  const opened = files.opened.value;
  return (
    <div class="file-words">
      <div class="about-file">
        <ErrorMessage files={files} />
        {opened !== null && <p class="file-name">{opened.name}</p>}
        {opened === null ? (
          <h1>Open a run, and see what went wrong.</h1>
        ) : (
          <FindingView finding={opened.finding} files={files} />
        )}
        <Progress files={files} />
        <div class="acts">
          {opened?.told != null && opened.plan !== null && (
            <ActionButton icon="clock" label="Watch it on the cluster" shortcut="Enter" onClick={onWatch} />
          )}
          <ActionButton icon="write" label="Open a file" shortcut="O" onClick={() => input.current?.click()} />
          <input
            ref={input}
            type="file"
            class="unseen"
            tabIndex={-1}
            aria-label="File to open"
            onChange={({ currentTarget }) => {
              const [file] = currentTarget.files ?? [];
              if (file !== undefined) void files.openFile(file);
              currentTarget.value = '';
            }}
          />
        </div>
        <p class="hint">
          Or drop one here: a saved run, a trace of polder hunt, a history of clients (Jepsen, JSON lines), or a log
          with vector clocks. It stays in your browser. Examples:{' '}
          {EXAMPLES.map(({ id, name }, i) => (
            <>
              {i > 0 && ', '}
              <button key={id} type="button" onClick={() => void openExample(files, id)}>
                {name}
              </button>
            </>
          ))}
          .
        </p>
      </div>
      <SelectedEvent files={files} />
    </div>
  );
}

function Progress({ files }: { readonly files: FileViewer }): JSX.Element | null {
  const progress = files.progress.value;
  if (progress === null) return null;
  const { text, fraction } = progress;
  return (
    <div class="progress" role="status">
      <label>
        {text}… <progress {...(fraction === null ? {} : { value: fraction })} max={1} />
      </label>
      <button type="button" class="text" aria-keyshortcuts="Escape" onClick={() => files.stop()}>
        Stop
      </button>
    </div>
  );
}

function ErrorMessage({ files }: { readonly files: FileViewer }): JSX.Element {
  const text = files.problem.value;
  return (
    <div role="alert" class={text === '' ? '' : 'problem'}>
      {text !== '' && <p>{text}</p>}
    </div>
  );
}

// ── Examples, loaded on demand ───────────────────────────────────────────────────────────────────────────────────────

interface Example extends Pick<ToWorker, 'bug'> {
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

async function openExample(files: FileViewer, id: string): Promise<void> {
  const example = EXAMPLES.find((each) => each.id === id);
  if (example === undefined) return;
  const { default: text } = await example.load();
  files.open({
    name: `Example: ${example.file}`,
    source: new TextEncoder().encode(text),
    bug: example.bug,
    ownScenario: null,
  });
}
