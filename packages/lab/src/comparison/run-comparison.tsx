/**
 * Shows two runs side by side, each as a ring of replicas. The replicas follow a protocol rule in one run, and break it
 * in the other. A caption describes the first difference.
 */
import type { JSX } from 'preact';
import { Sentence, type SentenceParts } from '../ring/names.tsx';
import { Ring } from '../ring/ring.tsx';
import type { InFlightMessage, Scene } from '../run/scene.ts';
import type { Difference, RunPair } from './difference.ts';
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
  const atUs = scenes?.withRule.atUs ?? 0;
  const hasDiverged = difference !== null && atUs >= difference.atUs;
  const highlightedMember = atUs === difference?.atUs ? difference.member : 0;
  const differenceHeading = atUs === difference?.atUs ? 'The first difference' : 'Earlier, the first difference';
  const caption =
    outcome ?? (hasDiverged ? difference.sentence : ['Both worlds have the same clients and the same crashes.']);
  return (
    <div class="comparison">
      <p class={hasDiverged ? 'difference' : 'difference none'} role="status">
        {scenes === null ? (
          <b>Computing both runs…</b>
        ) : (
          <>
            <b>{outcome !== null ? 'In the end' : hasDiverged ? differenceHeading : 'No difference yet'}</b>{' '}
            <Sentence parts={caption.map(preventLineBreaks)} scene={EMPTY_SCENE} />
          </>
        )}
      </p>
      <RunPanel
        title="With the rule"
        note={notes?.withRule}
        className="kept"
        scene={scenes?.withRule ?? null}
        highlightedMember={highlightedMember}
      />
      <RunPanel
        title="Without the rule"
        note={notes?.withoutRule}
        className="lacking"
        scene={scenes?.withoutRule ?? null}
        highlightedMember={highlightedMember}
      />
    </div>
  );
}

/** Keeps writes such as x = 1 on one line. */
function preventLineBreaks(part: SentenceParts[number]): SentenceParts[number] {
  return typeof part === 'number' ? part : part.replaceAll(' = ', '\u00a0=\u00a0');
}

/**
 * Hides a lost message's label. The diagrams are small, and lost messages pile up at a partition, so their labels would
 * cover the replicas.
 */
function hideLostLabel(message: InFlightMessage): InFlightMessage {
  return message.isLost ? { ...message, label: '' } : message;
}

interface RunPanelProps {
  readonly title: string;
  readonly note: string | undefined;
  readonly className: string;
  readonly scene: Scene | null;
  readonly highlightedMember: number;
}

function RunPanel({ title, note, className, scene, highlightedMember }: RunPanelProps): JSX.Element {
  return (
    <section class={`compared-run ${className}`} aria-label={title}>
      <h2>
        {title} {note !== undefined && <small>{note}</small>}
      </h2>
      <div>
        <Ring
          scene={
            scene === null
              ? null
              : { ...scene, highlightedMember, messagesInFlight: scene.messagesInFlight.map(hideLostLabel) }
          }
        />
      </div>
    </section>
  );
}
