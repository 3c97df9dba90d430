import type { JSX } from 'preact';
import type { ViewProps } from '../../page/views.ts';
import { FocusTargets } from '../../ring/focus-targets.tsx';
import { Ring } from '../../ring/ring.tsx';
import type { Link } from '../../run/recording.ts';
import { isCut } from '../../run/scene.ts';
import { PROTOCOLS } from '../../run/setup.ts';
import { withPendingWrites } from './caption.ts';

export function Stage({ run }: ViewProps): JSX.Element {
  const scene = run.scene.value;
  const { isShownAsText } = PROTOCOLS[run.setup.value.protocol];
  const toggleLink = (link: Link): void => {
    const cuts = scene?.cuts ?? [];
    run.setCutLinks(isCut(cuts, ...link) ? cuts.filter((cut) => cut.join() !== link.join()) : [...cuts, link]);
  };
  const isPlaying = run.isPlaying.value;
  const selectedId = run.selection.value;
  const selectMessage = (key: string): void => {
    run.pause();
    run.selection.value = key;
  };
  return (
    <Ring
      scene={scene === null || isShownAsText ? scene : withPendingWrites(scene, run.recording)}
      showsSideLabels={!isShownAsText}
      selectedMessageId={selectedId}
      renderOverMessages={(messages) =>
        isPlaying ? null : <FocusTargets messages={messages} selectedId={selectedId} onMessageClick={selectMessage} />
      }
      onReplicaClick={(member) => (scene?.members[member - 1]?.up === true ? run.stop(member) : run.start(member))}
      onLinkClick={toggleLink}
      onCut={(links) => run.setCutLinks(links)}
      onHeal={() => run.setCutLinks([])}
      onMessageClick={selectMessage}
    />
  );
}
