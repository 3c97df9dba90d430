/** Decides what the comparison of two runs says and draws at one moment. */
import type { SentenceParts } from '../ring/names.tsx';
import type { InFlightMessage, Scene } from '../run/scene.ts';
import { type Difference, isVoteReply, type RunPair } from './difference.ts';
import { markNamedWrites } from './named-writes.ts';

export interface ComparisonFrame {
  readonly heading: string;
  readonly caption: SentenceParts;
  /** Whether the caption describes a difference between the runs. */
  readonly hasDiverged: boolean;
  readonly scenes: RunPair<Scene>;
}

/** `outcome` is the text to show instead of the difference, such as how the runs end. */
export function buildFrame(
  scenes: RunPair<Scene>,
  difference: Difference | null,
  outcome: SentenceParts | null,
): ComparisonFrame {
  const { atUs } = scenes.withRule;
  const current = atUs === difference?.atUs ? difference : null;
  const decorate = (scene: Scene): Scene => ({
    ...markNamedWrites(scene, current?.sentence ?? []),
    highlightedMember: current?.member ?? 0,
    messagesInFlight: scene.messagesInFlight.map((message) => decorateMessage(message, current)),
  });
  const decorated = { withRule: decorate(scenes.withRule), withoutRule: decorate(scenes.withoutRule) };
  if (outcome !== null) return { heading: 'In the end', caption: outcome, hasDiverged: true, scenes: decorated };
  if (difference === null || atUs < difference.atUs) {
    const caption = ['Both worlds have the same clients and the same crashes.'];
    return { heading: 'No difference that matters yet', caption, hasDiverged: false, scenes: decorated };
  }
  const heading = `${current === null ? 'Earlier, the' : 'The'} first difference that matters`;
  return { heading, caption: difference.sentence, hasDiverged: true, scenes: decorated };
}

/**
 * While the caption names a reply, only that reply has a label. A lost message has none either: the diagrams are small,
 * and lost messages pile up at a partition, so their labels would cover the replicas.
 */
function decorateMessage(message: InFlightMessage, difference: Difference | null): InFlightMessage {
  if (difference?.receiver === undefined) return message.isLost ? { ...message, label: '' } : message;
  const isNamed = message.from === difference.member && message.to === difference.receiver && isVoteReply(message);
  return isNamed ? { ...message, isNamed } : { ...message, label: '' };
}
