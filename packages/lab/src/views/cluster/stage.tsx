import type { JSX } from 'preact';
import type { ViewProps } from '../../page/views.ts';
import { Ring } from '../../ring/ring.tsx';
import type { Link } from '../../run/recording.ts';
import { isCut } from '../../run/scene.ts';
import { PROTOCOLS } from '../../run/setup.ts';
import { withWaitingWrites } from './caption.ts';

export function Stage({ run }: ViewProps): JSX.Element {
  const scene = run.scene.value;
  const { isShownAsText } = PROTOCOLS[run.setup.value.protocol];
  const toggleLink = (link: Link): void => {
    const cuts = scene?.cuts ?? [];
    run.cut(isCut(cuts, ...link) ? cuts.filter((cut) => cut.join() !== link.join()) : [...cuts, link]);
  };
  return (
    <Ring
      scene={scene === null || isShownAsText ? scene : withWaitingWrites(scene, run.recording)}
      showsSideLabels={!isShownAsText}
      selectedMessageId={run.selection.value}
      isPaused={!run.isPlaying.value}
      onReplica={(member) => (scene?.members[member - 1]?.up === true ? run.stop(member) : run.start(member))}
      onLink={toggleLink}
      onCut={(links) => run.cut(links)}
      onHeal={() => run.cut([])}
      onMessage={(messageId) => {
        run.pause();
        run.selection.value = String(messageId);
      }}
    />
  );
}
