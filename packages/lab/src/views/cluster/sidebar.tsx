import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ActionButton } from '../../page/action-button.tsx';
import { reportLoadFailure } from '../../page/load-failure.ts';
import type { ViewProps } from '../../page/views.ts';
import { Sentence } from '../../ring/names.tsx';
import { messageKey } from '../../ring/shapes.ts';
import type { Recording } from '../../run/recording.ts';
import { replaceIdsWithNames, type Scene } from '../../run/scene.ts';
import { PROTOCOLS } from '../../run/setup.ts';
import { findNextValue, listActions } from './actions.ts';
import { buildCaption, buildNarration } from './caption.ts';
import { MembersTable } from './members-table.tsx';
import { MessagePanel } from './message-panel.tsx';

export function Sidebar({ run }: ViewProps): JSX.Element | null {
  const { recording } = run;
  const scene = run.scene.value;
  const { faultSource, protocol } = run.setup.value;
  // Narrated playback pauses at each caption. Only runs without generated faults are narrated, because
  // the captions of other runs change too often.
  const isNarrated = faultSource === 'none' && !PROTOCOLS[protocol].isShownAsText;
  useEffect(() => (isNarrated ? run.setNarrator(buildNarration) : undefined), [isNarrated]);
  if (recording === null || scene === null || scene.members.length === 0) return <div class="caption" />;
  const selectedMessage = scene.messagesInFlight.find((message) => messageKey(message) === run.selection.value);
  if (selectedMessage !== undefined) return <MessagePanel run={run} scene={scene} message={selectedMessage} />;
  if (recording.endReason !== null && scene.atUs >= recording.endUs)
    return <Ending run={run} ending={recording.endReason} />;
  if (PROTOCOLS[protocol].isShownAsText) return <LazyGenericSidebar run={run} scene={scene} />;
  const { headline, detail } = buildCaption(scene, recording);
  return (
    <>
      <div class="caption" aria-live="polite">
        <h1>
          <Sentence parts={headline} scene={scene} />
        </h1>
        <p class="more">
          <Sentence parts={detail} scene={scene} />
        </p>
      </div>
      <div class="acts">
        {listActions(scene, findNextValue(run.changes.value)).map(({ change, ...action }) => (
          <ActionButton key={action.shortcut} {...action} onClick={() => run.applyChange(change)} />
        ))}
      </div>
      {!run.isPlaying.value && <Explanation run={run} />}
      <MembersTable scene={scene} />
    </>
  );
}

type GenericSidebarComponent = typeof import('./generic-sidebar.tsx').GenericSidebar;

/** The sidebar for protocols that are shown as text. It is loaded lazily, because most users never need it. */
function LazyGenericSidebar({ run, scene }: ViewProps & { readonly scene: Scene }): JSX.Element {
  const [Component, setComponent] = useState<GenericSidebarComponent | null>(null);
  useEffect(
    () =>
      void import('./generic-sidebar.tsx').then(
        ({ GenericSidebar }) => setComponent(() => GenericSidebar),
        reportLoadFailure,
      ),
    [],
  );
  if (Component === null) return <div class="caption" />;
  return (
    <>
      <Component run={run} scene={scene} />
      {!run.isPlaying.value && <Explanation run={run} />}
    </>
  );
}

/** A detailed account of what the members have just done. */
function Explanation({ run }: ViewProps): JSX.Element {
  const atUs = run.atUs.value;
  useEffect(() => {
    // Debounced, so that only the final position is explained when the user scrubs.
    const timer = setTimeout(() => run.explain(), 150);
    return () => clearTimeout(timer);
  }, [atUs]);
  return (
    <ol class="explanation" aria-label="What happened, the last event first">
      {run.explanation.value.toReversed().map((sentence, i) => (
        <li key={`${i}${sentence}`}>{sentence}</li>
      ))}
    </ol>
  );
}

/** The sidebar at the end of a run with generated or replayed faults. Fault-free runs never end. */
function Ending({ run, ending }: ViewProps & { readonly ending: NonNullable<Recording['endReason']> }): JSX.Element {
  const { violation } = ending;
  const headline = violation === null ? 'This run is over. It kept every promise.' : `${violation.rule} is broken.`;
  return (
    <>
      <div class="caption" aria-live="polite">
        <h1 class={violation === null ? '' : 'broken'}>{headline}</h1>
        {violation !== null && <p class="more">{replaceIdsWithNames(violation.sentence)}</p>}
      </div>
      <div class="acts">
        <ActionButton
          icon="clock"
          label="Watch it from the beginning"
          shortcut="Home"
          onClick={() => {
            run.seek(0);
            run.play();
          }}
        />
        {violation !== null && (
          <ActionButton
            icon="link"
            label="See why"
            shortcut="Enter"
            onClick={() => (location.hash = run.toUrlFragment('runs'))}
          />
        )}
      </div>
      <Explanation run={run} />
    </>
  );
}
