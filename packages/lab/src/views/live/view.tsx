/** The Live view, which monitors a real cluster through the server that serves this page. */
import './live.css';
import { useSignalEffect } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { View, ViewProps } from '../../page/views.ts';
import { Ring } from '../../ring/ring.tsx';
import type { Change } from '../../run/changes.ts';
import type { Link } from '../../run/recording.ts';
import { isCut } from '../../run/scene.ts';
import type { RunStore } from '../../run/store.ts';
import { Connection } from './connection.ts';
import { toScene } from './live-scene.ts';
import { LiveSidebar } from './sidebar.tsx';
import { LiveFooter } from './time.tsx';

const connection = new Connection(fetch, new URLSearchParams(location.search).get('secret') ?? '');

/** Why the last action failed. */
let actionError = '';

export const view: View = {
  Sidebar: ({ run }) => <LiveSidebar connection={connection} onChange={(change) => void applyChange(run, change)} />,
  Stage,
  Footer: () => <LiveFooter connection={connection} />,
};

function Stage({ run }: ViewProps): JSX.Element {
  useEffect(() => {
    connection.open();
    return () => connection.close();
  }, []);
  const lastUpCount = useRef(Number.POSITIVE_INFINITY);
  useSignalEffect(() => {
    // The reason why an action failed is out of date when the server or a member has come back.
    const current = connection.state.value;
    const upCount = current === null ? -1 : toScene(current).members.filter(({ up }) => up).length;
    if (upCount > lastUpCount.current && run.errorMessage.peek() === actionError) run.errorMessage.value = '';
    lastUpCount.current = upCount;
  });
  const state = connection.state.value;
  if (state === null) return <Ring scene={null} />;
  const scene = toScene(state);
  const setCutLinks = (links: readonly Link[]): void => void applyChange(run, { type: 'cut', links });
  const toggleLink = (link: Link): void =>
    setCutLinks(
      isCut(scene.cuts, ...link) ? scene.cuts.filter((each) => each.join() !== link.join()) : [...scene.cuts, link],
    );
  const toggleMember = (member: number): void => {
    void applyChange(run, { type: scene.members[member - 1]?.up === true ? 'stop' : 'start', member });
  };
  return (
    <Ring
      scene={scene}
      {...(state.may.stop ? { onReplicaClick: toggleMember } : {})}
      {...(state.may.cut ? { onLinkClick: toggleLink, onCut: setCutLinks, onHeal: () => setCutLinks([]) } : {})}
    />
  );
}

/** Applies a change to the real cluster. */
async function applyChange(run: RunStore, change: Change): Promise<void> {
  try {
    if (change.type === 'cut') await connection.sendAction(change);
    else if (change.type === 'stop' || change.type === 'start') {
      await connection.sendAction({
        type: change.type,
        member: connection.state.peek()?.members[change.member - 1]?.name ?? '',
      });
    }
    run.errorMessage.value = '';
  } catch (error) {
    actionError = (error as Error).message;
    run.errorMessage.value = actionError;
  }
}
