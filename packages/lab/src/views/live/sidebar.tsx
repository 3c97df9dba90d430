/** The left column: the cluster's health, the available actions, and its data. */
import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { ActionButton } from '../../page/action-button.tsx';
import { Sentence } from '../../ring/names.tsx';
import type { Change } from '../../run/changes.ts';
import { listActions } from '../cluster/actions.ts';
import type { Connection } from './connection.ts';
import { describeHealth } from './health.ts';
import { Keys } from './keys.tsx';
import { Leases } from './leases.tsx';
import { toScene } from './live-scene.ts';
import { Login } from './login.tsx';
import { Members } from './members.tsx';

const PANELS = ['Members', 'Keys', 'Leases'] as const;
type Panel = (typeof PANELS)[number];

/** This view has no link that could keep the panel while the user is elsewhere. */
const panel = signal<Panel>('Members');

export interface LiveSidebarProps {
  readonly connection: Connection;
  readonly onChange: (change: Change) => void;
}

export function LiveSidebar({ connection, onChange }: LiveSidebarProps): JSX.Element {
  const state = connection.state.value;
  if (connection.phase.value === 'needsLogin') return <Login connection={connection} />;
  if (state === null) return <NoClusterMessage connection={connection} />;
  const scene = toScene(state);
  const { headline, detail } = describeHealth(state, scene);
  const { may } = state;
  const actions = listActions(scene, 0).filter(({ change }) => {
    if (change.type === 'cut') return may.cut && scene.members.length > 1 && scene.members.some(({ up }) => up);
    if (change.type === 'stop') return may.stop && scene.members[change.member - 1]?.up === true;
    return change.type !== 'write' && may.stop;
  });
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
      {actions.length > 0 && (
        <div class="acts">
          {actions.map(({ change, ...buttonProps }) => (
            <ActionButton key={buttonProps.shortcut} {...buttonProps} onClick={() => onChange(change)} />
          ))}
        </div>
      )}
      <div class="panels">
        {PANELS.map((name) => (
          <button key={name} type="button" aria-pressed={panel.value === name} onClick={() => (panel.value = name)}>
            {name}
          </button>
        ))}
        {connection.user.value !== '' && (
          <button type="button" class="leave" onClick={() => connection.logOut()}>
            Log out {connection.user.value}
          </button>
        )}
      </div>
      <section class="panel" aria-label={panel.value} tabIndex={0}>
        {panel.value === 'Members' && <Members state={state} scene={scene} />}
        {panel.value === 'Keys' && <Keys connection={connection} />}
        {panel.value === 'Leases' && <Leases connection={connection} />}
      </section>
    </>
  );
}

function NoClusterMessage({ connection }: { readonly connection: Connection }): JSX.Element {
  const phase = connection.phase.value;
  if (phase === 'connecting' || phase === 'watching' || phase === 'needsLogin') return <div class="caption" />;
  const [headline, advice] =
    phase === 'unavailable' ? ['Waiting for the cluster.', connection.serverError.value] : NO_CLUSTER_MESSAGES[phase];
  return (
    <div class="caption" aria-live="polite">
      <h1>{headline}</h1>
      <p class="more">{advice}</p>
    </div>
  );
}

const NO_CLUSTER_MESSAGES = {
  unreachable: [
    'The server of this page does not answer.',
    'The server stops when the command that started it exits. Run that command again, and open the address that it prints.',
  ],
  silent: [
    'The server of this page has gone silent.',
    'The state of the cluster is unknown until the server sends again. Is its command paused?',
  ],
  forbidden: [
    'This URL does not grant access to the cluster.',
    'Open the full URL that the command printed. It contains a secret, so that no other program on this machine can stop members with this page.',
  ],
  noCluster: [
    'There is no real cluster behind this page.',
    <>
      A static page cannot watch one. Run <code>npx polder up</code>, or{' '}
      <code>npx polder lab --endpoints host:port</code> for a cluster that is already running. Then open the address
      that the command prints.
    </>,
  ],
} as const;
