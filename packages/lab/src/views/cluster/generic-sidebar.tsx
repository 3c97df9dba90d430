/** The sidebar for protocols without a custom visualization. Their messages and states are shown as text. */
import './plain.css';
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { ActionButton } from '../../page/action-button.tsx';
import type { ViewProps } from '../../page/views.ts';
import type { Scene } from '../../run/scene.ts';
import { focusedMember, listActions } from './actions.ts';
import { buildPlainCaption } from './plain-caption.ts';
import { getSeedHunt } from './seed-hunt.ts';

export function GenericSidebar({ run, scene }: ViewProps & { readonly scene: Scene }): JSX.Element {
  const hunt = getSeedHunt(run);
  useEffect(() => () => hunt.search.stop(), []);
  const { headline, detail } = buildPlainCaption(run.recording?.history ?? [], scene.atUs);
  const { id, name, up } = focusedMember(scene);
  const isHunting = hunt.search.isWaiting.value;
  const trials = [...hunt.search.trials.value.values()];
  const failure = trials.find(({ isFailure }) => isFailure);
  const huntStatus =
    failure === undefined ? `${trials.length} seeds have passed.` : `Seed ${failure.seed} violates an invariant.`;
  const huntDetail =
    failure === undefined
      ? 'The first failing seed will open here.'
      : 'Its run is being shortened, and will open here.';
  return (
    <>
      <div class="caption" aria-live="polite">
        <h1>{isHunting ? huntStatus : headline}</h1>
        <p class="more">{isHunting ? huntDetail : detail}</p>
      </div>
      <div class="acts">
        {isHunting ? (
          <ActionButton icon="stop" label="Stop the hunt" shortcut="G" onClick={() => hunt.search.stop()} />
        ) : (
          <ActionButton icon="repeat" label="Hunt for a violation" shortcut="G" onClick={() => hunt.start()} />
        )}
        {listActions(scene, 0)
          .filter(({ change }) => change.type !== 'write')
          .map(({ change, ...action }) => (
            <ActionButton key={action.shortcut} {...action} onClick={() => run.applyChange(change)} />
          ))}
        {up && (
          <ActionButton
            icon="drop"
            label={`Cut the power of ${name}`}
            shortcut="O"
            onClick={() => run.applyChange({ type: 'power', member: id })}
          />
        )}
      </div>
      <MemberStates scene={scene} />
    </>
  );
}

/** The members' full states. The picture only has space for a few short lines. */
function MemberStates({ scene }: { readonly scene: Scene }): JSX.Element {
  return (
    <section class="states" aria-label="What each replica remembers" tabIndex={0}>
      <h2>What each replica remembers</h2>
      <table>
        <tbody>
          {scene.members.map(({ id, name, up, state = [] }) => (
            <tr key={id}>
              <th scope="row">{name}</th>
              <td>{up ? state.join(', ') || 'nothing' : 'stopped'}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
