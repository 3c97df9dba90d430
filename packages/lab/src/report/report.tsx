/**
 * Shows a saved run: the violation, the replicas arranged in a circle (`Ring`), the diagram, and the playback controls.
 */

import { useSignalEffect } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { usePlaybackLoop } from '../page/frames.ts';
import { Logo } from '../page/icons.tsx';
import { onKey } from '../page/keyboard-shortcuts.ts';
import { ThemeButton } from '../page/theme-button.tsx';
import { Ring } from '../ring/ring.tsx';
import type { RunStore } from '../run/store.ts';
import { PlaybackControls } from '../strip/playback-controls.tsx';
import { Strip } from '../strip/strip.tsx';
import type { FileViewer } from '../views/runs/files.ts';
import { Controls, Diagram, FindingView, Overview, SelectedEvent } from '../views/runs/viewer.tsx';
import type { ReportContent } from './content.ts';
import { findLastMark, getMarkTime, getSavedScene, loadReport, type ReportState } from './saved-run.ts';

export function Report({ content }: { readonly content: ReportContent }): JSX.Element {
  const [{ viewer, run, narrative }] = useState<ReportState>(() => loadReport(content));
  useEffect(() => {
    document.title = viewer.openedFile.value?.finding.title ?? '';
    addEventListener('keydown', onKey);
  }, []);
  return (
    <>
      <header>
        <span class="brand">
          <Logo />
          <span>Polder</span>
        </span>
        <nav />
        <ThemeButton />
      </header>
      <main>
        <section class={`view report${run === null ? ' still' : ''}`}>
          <div class="words">
            <TextColumn viewer={viewer} run={run} narrative={narrative} content={content} />
          </div>
          <div class="stage">
            {run !== null && (
              <div class="report-ring">
                <Ring scene={getSavedScene(run, content)} />
              </div>
            )}
            <Controls viewer={viewer} />
            <Diagram viewer={viewer} />
            {run === null && <Overview viewer={viewer} />}
          </div>
          {run !== null && <PlaybackBar viewer={viewer} run={run} />}
        </section>
      </main>
    </>
  );
}

interface TextColumnProps extends Omit<ReportState, 'run'> {
  readonly run: RunStore | null;
  readonly content: ReportContent;
}

function TextColumn({ viewer, run, narrative, content: { hints, link } }: TextColumnProps): JSX.Element {
  const openedFile = viewer.openedFile.value;
  const atUs = run?.atUs.value ?? 0;
  const currentIndex = narrative.findLastIndex((event) => event.atUs <= atUs);
  const list = useRef<HTMLOListElement>(null);
  useEffect(() => {
    // `scrollIntoView` would also scroll the verdict out of sight.
    const step = list.current?.children[currentIndex]?.getBoundingClientRect();
    if (list.current === null || step === undefined) return;
    const { top, bottom } = list.current.getBoundingClientRect();
    list.current.scrollTop += Math.min(step.top - top, Math.max(0, step.bottom - bottom));
  }, [currentIndex]);
  return (
    <div class="file-sidebar">
      <div class="about-file">
        <p class="file-name">{openedFile?.name}</p>
        {openedFile !== null && <FindingView finding={openedFile.finding} viewer={viewer} />}
        {narrative.length > 0 && (
          <section class="order narrative" aria-label="What happened">
            <h2>What happened</h2>
            <ol ref={list}>
              {narrative.map((event, i) => (
                <li key={i}>
                  <button
                    type="button"
                    aria-current={i === currentIndex ? 'step' : undefined}
                    onClick={() => {
                      run?.pause();
                      run?.seek(event.atUs);
                    }}
                  >
                    <span>{event.text}</span>
                    <span>{(event.atUs / 1_000).toFixed(1)} ms</span>
                  </button>
                </li>
              ))}
            </ol>
          </section>
        )}
        {hints.map((hint) => (
          <p key={hint} class="note">
            {hint}
          </p>
        ))}
        {/^https?:/.test(link) && (
          <p class="note">
            <a href={link}>Open this run in the lab</a>
          </p>
        )}
      </div>
      {run === null && <SelectedEvent viewer={viewer} />}
    </div>
  );
}

/** Keeps the playhead and the diagram's selection in sync. */
function PlaybackBar({ viewer, run }: { readonly viewer: FileViewer; readonly run: RunStore }): JSX.Element {
  usePlaybackLoop(run, false);
  /** The index of the diagram event (mark) that playback last selected. Any other selection was made by the user. */
  const autoSelectedIndex = useRef(-1);
  useSignalEffect(() => {
    const selectedMarkIndex = viewer.selectedMarkIndex.value;
    const atUs = getMarkTime(viewer, selectedMarkIndex);
    if (atUs === null || selectedMarkIndex === autoSelectedIndex.current) return;
    autoSelectedIndex.current = selectedMarkIndex;
    run.pause();
    run.seek(atUs);
  });
  useSignalEffect(() => {
    const atUs = run.atUs.value;
    if (getMarkTime(viewer, viewer.selectedMarkIndex.peek()) === atUs) return;
    autoSelectedIndex.current = findLastMark(viewer, atUs);
    viewer.select(autoSelectedIndex.current);
  });
  return (
    <div class="time">
      <PlaybackControls run={run} />
      <Strip run={run} />
    </div>
  );
}
