/** A saved run: the violation, the ring of replicas, the diagram, and the playback controls. */

import { useSignalEffect } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { useFrames } from '../page/frames.ts';
import { Logo } from '../page/icons.tsx';
import { onKey } from '../page/keys.ts';
import { ThemeButton } from '../page/theme-button.tsx';
import { Ring } from '../ring/ring.tsx';
import type { RunStore } from '../run/store.ts';
import { Strip } from '../strip/strip.tsx';
import { Transport } from '../strip/transport.tsx';
import type { Files } from '../views/runs/files.ts';
import { Chosen, Controls, Diagram, Overview, Told } from '../views/runs/viewer.tsx';
import type { ReportContent } from './content.ts';
import { markUntil, type Saved, savedRun, timeOfMark } from './saved-run.ts';

export function Report({ content }: { readonly content: ReportContent }): JSX.Element {
  const [{ files, run, story }] = useState<Saved>(() => savedRun(content));
  useEffect(() => {
    document.title = files.opened.value?.finding.title ?? '';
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
            <Words files={files} run={run} story={story} content={content} />
          </div>
          <div class="stage">
            {run !== null && (
              <div class="report-ring">
                <Ring scene={run.scene.value} />
              </div>
            )}
            <Controls files={files} />
            <Diagram files={files} />
            {run === null && <Overview files={files} />}
          </div>
          {run !== null && <Time files={files} run={run} />}
        </section>
      </main>
    </>
  );
}

interface WordsProps extends Omit<Saved, 'run'> {
  readonly run: RunStore | null;
  readonly content: ReportContent;
}

function Words({ files, run, story, content: { hints, link } }: WordsProps): JSX.Element {
  const opened = files.opened.value;
  const atUs = run?.atUs.value ?? 0;
  const present = story.findLastIndex((moment) => moment.atUs <= atUs);
  const list = useRef<HTMLOListElement>(null);
  useEffect(() => {
    // On a phone, the page itself would jump.
    const isBeside = list.current !== null && getComputedStyle(list.current).overflowY !== 'visible';
    if (isBeside) list.current?.children[present]?.scrollIntoView({ block: 'nearest' });
  }, [present]);
  return (
    <div class="file-words">
      <div class="about-file">
        <p class="file-name">{opened?.name}</p>
        {opened !== null && <Told finding={opened.finding} files={files} />}
        {story.length > 0 && (
          <section class="order whole-story" aria-label="What happened">
            <h2>What happened</h2>
            <ol ref={list}>
              {story.map((moment, i) => (
                <li key={i}>
                  <button
                    type="button"
                    aria-current={i === present ? 'step' : undefined}
                    onClick={() => {
                      run?.pause();
                      run?.seek(moment.atUs);
                    }}
                  >
                    <span>{moment.text}</span>
                    <span>{(moment.atUs / 1_000).toFixed(1)} ms</span>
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
      {run === null && <Chosen files={files} />}
    </div>
  );
}

/** Keeps the playhead and the diagram's selection in sync. */
function Time({ files, run }: { readonly files: Files; readonly run: RunStore }): JSX.Element {
  useFrames(run, false);
  /** The mark that playback has selected. Any other was selected by the user. */
  const followed = useRef(-1);
  useSignalEffect(() => {
    const chosen = files.chosen.value;
    const atUs = timeOfMark(files, chosen);
    if (atUs === null || chosen === followed.current) return;
    followed.current = chosen;
    run.pause();
    run.seek(atUs);
  });
  useSignalEffect(() => {
    const atUs = run.atUs.value;
    if (timeOfMark(files, files.chosen.peek()) === atUs) return;
    followed.current = markUntil(files, atUs);
    files.choose(followed.current);
  });
  return (
    <div class="time">
      <Transport run={run} />
      <Strip run={run} />
    </div>
  );
}
