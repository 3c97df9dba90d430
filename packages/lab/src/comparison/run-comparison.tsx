/**
 * Shows two runs side by side, each as a ring of replicas. The replicas follow a protocol rule in one run, and break it
 * in the other. A caption describes the first difference.
 */
import type { JSX } from 'preact';
import { Sentence, type SentenceParts } from '../ring/names.tsx';
import { Ring } from '../ring/ring.tsx';
import type { Scene } from '../run/scene.ts';
import type { Difference, RunPair } from './difference.ts';
import { buildFrame } from './frame.ts';
import './comparison.css';

export interface RunComparisonProps {
  /** Snapshots of both runs at the same time, or null until both are available. */
  readonly scenes: RunPair<Scene> | null;
  readonly difference: Difference | null;
  /** What the replicas do in each run, in a few words. */
  readonly notes?: RunPair<string>;
  /** Text to show instead of the difference, such as how the runs end. */
  readonly outcome?: SentenceParts | null;
}

const EMPTY_SCENE: Scene = { atUs: 0, quorumSize: 0, members: [], messagesInFlight: [], cuts: [] };

export function RunComparison({ scenes, difference, notes, outcome = null }: RunComparisonProps): JSX.Element {
  const frame = scenes && buildFrame(scenes, difference, outcome);
  return (
    <div class="comparison">
      <p class={frame?.hasDiverged === true ? 'difference' : 'difference none'} role="status">
        {frame === null ? (
          <b>Computing both runs…</b>
        ) : (
          <>
            <b>{frame.heading}</b> <Sentence parts={frame.caption.map(preventLineBreaks)} scene={EMPTY_SCENE} />
          </>
        )}
      </p>
      <RunPanel title="With the rule" note={notes?.withRule} className="kept" scene={frame?.scenes.withRule ?? null} />
      <RunPanel
        title="Without the rule"
        note={notes?.withoutRule}
        className="lacking"
        scene={frame?.scenes.withoutRule ?? null}
      />
    </div>
  );
}

/** Keeps writes such as x = 1 on one line. */
function preventLineBreaks(part: SentenceParts[number]): SentenceParts[number] {
  return typeof part === 'number' ? part : part.replaceAll(' = ', '\u00a0=\u00a0');
}

interface RunPanelProps {
  readonly title: string;
  readonly note: string | undefined;
  readonly className: string;
  readonly scene: Scene | null;
}

function RunPanel({ title, note, className, scene }: RunPanelProps): JSX.Element {
  return (
    <section class={`compared-run ${className}`} aria-label={title}>
      <h2>
        {title} {note !== undefined && <small>{note}</small>}
      </h2>
      <div>
        <Ring scene={scene} />
      </div>
    </section>
  );
}
