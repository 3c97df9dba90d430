/** The frame around all views: header, text column, picture and timeline. */
import { batch, untracked, useSignal, useSignalEffect } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { formatAddress, malformedLinkError, parseAddress } from '../run/address.ts';
import { enterView } from '../run/enter-view.ts';
import { rememberScenario } from '../run/own-scenario.ts';
import { hasPlannedFaults, setupTitle } from '../run/setup.ts';
import type { RunStore } from '../run/store.ts';
import { getPublicUrl, isOwnScenario } from '../save/shareable-link.ts';
import { PlaybackControls } from '../strip/playback-controls.tsx';
import { Strip } from '../strip/strip.tsx';
import { useRepeatedClickGuard } from './click-guard.ts';
import { listenForFileDrops } from './file-drops.ts';
import { usePlaybackLoop } from './frames.ts';
import { Icon, Logo } from './icons.tsx';
import { onKey } from './keyboard-shortcuts.ts';
import { leftViews, rememberView } from './left-views.ts';
import { loadFailure, reportLoadFailure } from './load-failure.ts';
import { hasShareSheet, share } from './share.ts';
import { ThemeButton } from './theme-button.tsx';
import { VIEWS, type View, type ViewEntry } from './views.ts';

const [DEFAULT_VIEW] = VIEWS as readonly [ViewEntry, ...ViewEntry[]];

const findViewEntry = (viewId: string): ViewEntry => VIEWS.find(({ id }) => id === viewId) ?? DEFAULT_VIEW;

export function Page({ run }: { readonly run: RunStore }): JSX.Element {
  const viewId = useSignal(DEFAULT_VIEW.id);
  useEffect(() => {
    const onLeave = (): void => leaveView(run, findViewEntry(viewId.value));
    const onHashChange = (): void => {
      // Ignores hash changes that the page made itself.
      if (location.hash === shownHash) return;
      onLeave();
      shownHash = location.hash;
      batch(() => openAddress(run, viewId, location.hash));
    };
    onHashChange();
    // The page is never unmounted.
    addEventListener('hashchange', onHashChange);
    addEventListener('pagehide', onLeave);
    addEventListener('keydown', onKey);
  }, []);
  useSignalEffect(() => {
    // Switch to the view that matches the run. The Dare view (the opening challenge) needs a Dare run, and the Cluster
    // view needs an ordinary run.
    const matchingView = run.setup.value.variant === 'dare' ? 'dare' : 'cluster';
    if (viewId.value !== (matchingView === 'dare' ? 'cluster' : 'dare')) return;
    viewId.value = matchingView;
    writeHash(`#${matchingView}`);
  });
  useEffect(() => listenForFileDrops((files) => void openFiles(run, files).catch(reportLoadFailure)), []);
  useRepeatedClickGuard();
  const entry = findViewEntry(viewId.value);
  usePlaybackLoop(run, entry.isLive === true);
  useSignalEffect(() => {
    const view = findViewEntry(viewId.value);
    if (view.isLive === true) return;
    // Playback would change the URL constantly, so it then follows only the user's changes.
    if (view.hasRun && run.isPlaying.value) {
      if (run.changes.value.length > 0) untracked(() => run.scene.value !== null && writeAddress(run, view));
    } else if (!view.hasRun || run.scene.value !== null) writeAddress(run, view);
  });
  return (
    <>
      <Header run={run} view={entry} />
      <main>
        <ViewFrame key={entry.id} entry={entry} run={run} />
      </main>
    </>
  );
}

/** Opens dropped files in the Runs view, regardless of the current view. */
async function openFiles(run: RunStore, files: readonly File[]): Promise<void> {
  (await import('../views/runs/view.tsx')).openDroppedFiles(run, files);
}

/** The hash that the page has last opened or written. */
let shownHash: string | null = null;

/** A reload keeps the state of the history's entry, and a link that somebody else opens has none. */
const OWN_RUN = 'own run';

function writeAddress(run: RunStore, { id, hasRun }: ViewEntry): void {
  const viewState = run.viewState.value;
  if (hasRun) writeHash(run.toUrlFragment(id), run.openedFromLinkAtUs.value === null ? OWN_RUN : null);
  else writeHash(viewState === '' ? `#${id}` : `#${id}?view=${encodeURIComponent(viewState)}`);
}

function writeHash(address: string, state: string | null = null): void {
  // Leave a short link, such as #lessons/quorums/2, unchanged: it already identifies the state.
  if (location.hash.includes('/')) return;
  // The user has followed a link, whose `hashchange` event is still to come.
  if (location.hash !== shownHash) return;
  history.replaceState(state, '', address);
  shownHash = location.hash;
}

function leaveView(run: RunStore, { id, hasRun }: ViewEntry): void {
  if (shownHash === null) return;
  // The address lags behind a run that is playing.
  const link = hasRun && run.scene.value !== null && !shownHash.includes('/') ? run.toUrlFragment(id) : shownHash;
  rememberView(id, { link, isPlaying: run.isPlaying.value, isOwnRun: run.openedFromLinkAtUs.value === null });
}

/** Leads to a view as the user has left it, unless it `opensFaultyRun` and has not shown the page's run yet. */
function linkTo(run: RunStore, { id: view, opensFaultyRun }: ViewEntry): string {
  const link = leftViews[view]?.link ?? '';
  const runLink = formatAddress({ view, plan: run.plan, atUs: null, selection: '', runHash: '', viewState: '' });
  const bringsRun = opensFaultyRun && hasPlannedFaults(run.plan.setup) && !link.startsWith(`${runLink}&at`);
  return bringsRun || link === '' ? `#${view}` : link;
}

function closeNotice(run: RunStore): void {
  loadFailure.value = '';
  run.errorMessage.value = '';
}

function openAddress(run: RunStore, viewId: { value: string }, hash: string): void {
  closeNotice(run);
  const [name = ''] = hash.slice(1).split(/[/?]/);
  const entry = findViewEntry(name);
  const rejectLink = ({ message }: Error): void =>
    batch(() => {
      openAddress(run, viewId, `#${entry.id}`);
      run.errorMessage.value = message;
    });
  try {
    if (name !== '' && name !== entry.id) throw malformedLinkError(`there is no view "${name}"`);
    const address = parseAddress(hash);
    const { plan, atUs, runHash, selection, viewState, scenarioPath: scriptPath } = address;
    const { scenario = '', members } = plan.setup;
    if (scriptPath !== undefined) rememberScenario({ name: scenario, members, scriptPath });
    viewId.value = entry.id;
    const left = Object.values(leftViews).find(({ link }) => link === hash);
    if (atUs !== null) {
      run.open(plan, atUs, runHash);
      if (left?.isPlaying) run.play();
    } else if (scriptPath !== undefined) run.openNewRun(plan.setup);
    else if (viewState === '') enterView(run, entry.id, address);
    if (history.state === OWN_RUN || left?.isOwnRun) run.openedFromLinkAtUs.value = null;
    run.selection.value = selection;
    run.viewState.value = viewState;
    if (viewState === '') return;
    void Promise.resolve(entry.load()).then((view) => {
      if (viewId.value === entry.id && view.canReadState?.(viewState) !== true)
        rejectLink(malformedLinkError(`${entry.name} cannot read "${viewState}"`));
    }, reportLoadFailure);
  } catch (error) {
    rejectLink(error as Error);
  }
}

function ViewFrame({ entry, run }: { readonly entry: ViewEntry; readonly run: RunStore }): JSX.Element {
  const [view, setView] = useState<View | null>(() => {
    const viewOrPromise = entry.load();
    return viewOrPromise instanceof Promise ? null : viewOrPromise;
  });
  useEffect(() => {
    if (view === null) void Promise.resolve(entry.load()).then(setView, reportLoadFailure);
  }, []);
  const Footer = view?.Footer;
  return (
    <section class={`view view-${entry.id}`} aria-label={entry.name}>
      <div class="words">{view !== null && <view.Sidebar run={run} />}</div>
      <div class="stage">{view !== null && <view.Stage run={run} />}</div>
      <div class="time">
        {Footer !== undefined && <Footer run={run} />}
        {view !== null && Footer === undefined && (
          <>
            <PlaybackControls run={run} />
            <Strip run={run} />
          </>
        )}
      </div>
      <Notice run={run} />
    </section>
  );
}

function Notice({ run }: { readonly run: RunStore }): JSX.Element {
  const text = loadFailure.value || run.errorMessage.value;
  return (
    <div role="status" class={text === '' ? 'notice empty' : 'notice'}>
      {text !== '' && (
        <>
          <span>{text}</span>
          <button type="button" class="text" onClick={() => closeNotice(run)}>
            Close
          </button>
        </>
      )}
    </div>
  );
}

interface HeaderProps {
  readonly run: RunStore;
  readonly view: ViewEntry;
}

function runLabel(faultSource: string, seed: number): string {
  if (faultSource.startsWith('trace-')) return 'trace';
  return faultSource === 'hunt' ? `seed ${seed}, random faults` : `seed ${seed}`;
}

function Header({ run, view }: HeaderProps): JSX.Element {
  const isCopied = useSignal(false);
  const { members, seed, faultSource, bug } = run.setup.value;
  const openSaveDialog = (replacesLink: boolean): void =>
    void import('../save/save-dialog.tsx')
      .then((dialog) => dialog.openSaveDialog(run, view, replacesLink))
      .catch(reportLoadFailure);
  const openSetup = (): void =>
    void import('./setup-dialog.tsx').then((dialog) => dialog.openSetupDialog(run), reportLoadFailure);
  const shareLink = async (): Promise<void> => {
    writeAddress(run, view);
    if (view.hasRun && isOwnScenario(location.hash)) return openSaveDialog(true);
    isCopied.value = await share(run, location.hash);
    setTimeout(() => (isCopied.value = false), 2_000);
  };
  return (
    <header>
      <a class="brand" href={view === DEFAULT_VIEW ? `#${view.id}` : linkTo(run, DEFAULT_VIEW)} aria-label="Polder lab">
        <Logo />
        <span>Polder</span>
      </a>
      <ViewMenu run={run} view={view} />
      {view.isLive !== true && (
        <>
          <button type="button" class="text setup" aria-keyshortcuts="S" onClick={openSetup}>
            <span>
              {setupTitle(run.setup.value)}
              <span class="detail">
                , {run.recording?.memberCount ?? members} replicas, {runLabel(faultSource, seed)}
              </span>
              {bug !== undefined && ', with a bug'}
            </span>
          </button>
          <button type="button" class="text share" aria-keyshortcuts="L" onClick={() => void shareLink()}>
            <Icon name={isCopied.value ? 'done' : 'link'} />
            <span aria-live="polite">{isCopied.value ? 'Copied' : hasShareSheet() ? 'Share' : 'Copy link'}</span>
          </button>
        </>
      )}
      <button
        type="button"
        class="round quiet"
        aria-label="Save the run or the picture"
        aria-keyshortcuts="E"
        onClick={() => openSaveDialog(false)}
      >
        <Icon name="save" />
      </button>
      <ThemeButton />
    </header>
  );
}

/** The list of views. In a narrow window it collapses into a native popover menu. */
function ViewMenu({ run, view }: HeaderProps): JSX.Element {
  // The URL contains the server's secret if and only if the server is connected to a real cluster.
  const hasRealCluster = new URLSearchParams(location.search).has('secret');
  const listedViews = VIEWS.filter(
    ({ id, isListed, isLive }) => id === view.id || (isListed && (hasRealCluster || !isLive)),
  );
  const menu = useRef<HTMLDivElement>(null);
  const publicUrl = getPublicUrl();
  return (
    <nav aria-label="Views">
      <button type="button" class="text menu" popovertarget="views">
        {view.name}
      </button>
      <div id="views" popover="auto" ref={menu}>
        {listedViews.map(({ id, name }) => (
          <a
            key={id}
            href={id === view.id ? `#${id}` : linkTo(run, findViewEntry(id))}
            aria-current={id === view.id ? 'page' : undefined}
            onClick={(event) => {
              // The bare link leads to the list of lessons or bugs, but would discard the state of another view.
              if (id === view.id && id !== 'lessons' && id !== 'zoo') event.preventDefault();
              menu.current?.togglePopover(false);
            }}
          >
            {name}
          </a>
        ))}
        <a href={publicUrl === null ? `docs/index.html${location.search}` : `${publicUrl}manual/`}>Manual</a>
      </div>
    </nav>
  );
}
