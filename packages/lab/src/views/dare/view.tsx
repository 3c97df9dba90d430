/** The first screen: five computers keep one number, and the visitor tries to make them lose it. */
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ActionButton } from '../../page/action-button.tsx';
import { share } from '../../page/share.ts';
import type { ShownRun, View, ViewProps } from '../../page/views.ts';
import { Sentence, toPlainText } from '../../ring/names.tsx';
import { Ring } from '../../ring/ring.tsx';
import { DARE_BUG } from '../../run/dare.ts';
import type { Recording } from '../../run/recording.ts';
import type { Scene } from '../../run/scene.ts';
import type { RunStore } from '../../run/store.ts';
import { MembersTable } from '../cluster/members-table.tsx';
import './dare.css';
import { listMoves, startNewRun, stopMember } from './moves.ts';
import { captionAt, dareScene, formatResult } from './narration.ts';
import { countStoppedLeaders, scoreAt } from './score.ts';

export const view: View = { Sidebar, Stage, describeRun };

function describeRun({ recording, atUs, setup }: RunStore): ShownRun | null {
  if (recording === null) return null;
  const { confirmed, lost } = scoreAt(recording, atUs.value);
  const title = `${confirmed.length} ${confirmed.length === 1 ? 'write' : 'writes'} confirmed, ${lost.length} of them lost.`;
  return {
    verdict: { title, isBroken: lost.length > 0 },
    lost,
    ...(setup.value.bug === DARE_BUG ? { bug: 'they say “saved” too early' } : {}),
  };
}

function Stage({ run }: ViewProps): JSX.Element {
  const { recording } = run;
  const scene = run.scene.value;
  return (
    <Ring
      scene={scene === null || recording === null ? null : dareScene(scene, scoreAt(recording, scene.atUs))}
      showsSideLabels
      onReplicaClick={(member) =>
        scene?.members[member - 1]?.up === true ? stopMember(run, member) : run.start(member)
      }
      onCut={(links) => run.setCutLinks(links)}
      onHeal={() => run.setCutLinks([])}
    />
  );
}

function Sidebar({ run }: ViewProps): JSX.Element {
  const { recording } = run;
  const scene = run.scene.value;
  const score = recording === null || scene === null ? null : scoreAt(recording, scene.atUs);
  const [confirmedCount, lostCount] = [score?.confirmed.length ?? 0, score?.lost.length ?? 0];
  const hasBug = run.setup.value.bug !== undefined;
  // Once the visitor has seen the bug, the button that injects it stays visible in later runs.
  const [hasSeenBug, setHasSeenBug] = useState(false);
  useEffect(() => setHasSeenBug(hasSeenBug || hasBug), [hasBug]);
  useEffect(
    () =>
      run.setNarrator((currentScene, fullRecording) => {
        const { sentence, pauseSeconds = 0 } = captionAt(
          fullRecording,
          currentScene,
          scoreAt(fullRecording, currentScene.atUs),
          hasBug,
        );
        return { text: toPlainText(sentence), pauseSeconds };
      }),
    [hasBug],
  );
  return (
    <>
      <h1 class="dare">
        Five computers keep one number. <span>Make them lose it.</span>
      </h1>
      <div class="score">
        <p class="kept">
          <strong>{confirmedCount}</strong> {confirmedCount === 1 ? 'write' : 'writes'} confirmed
        </p>
        <p class={lostCount > 0 ? 'broken' : ''}>
          <strong>{lostCount}</strong> of them lost
        </p>
      </div>
      {recording !== null && scene !== null && (
        <GamePanel run={run} recording={recording} scene={scene} hasSeenBug={hasSeenBug} />
      )}
    </>
  );
}

interface GamePanelProps extends ViewProps {
  readonly recording: Recording;
  readonly scene: Scene;
  readonly hasSeenBug: boolean;
}

function GamePanel({ run, recording, scene, hasSeenBug }: GamePanelProps): JSX.Element {
  const hasBug = run.setup.value.bug !== undefined;
  const score = scoreAt(recording, scene.atUs);
  const stoppedLeaders = countStoppedLeaders(recording, scene.atUs);
  const openedFromLinkAtUs = run.openedFromLinkAtUs.value;
  const isOver = recording.endReason !== null && scene.atUs >= recording.endUs;
  const sentence = isOver
    ? ['The bug has damaged their data, and they cannot go on.']
    : captionAt(recording, scene, score, hasBug).sentence;
  const caption = (
    <p class="told" aria-live="polite">
      <Sentence parts={sentence} scene={scene} />
    </p>
  );
  if (openedFromLinkAtUs !== null)
    return (
      <div class="play">
        <Invitation run={run} recording={recording} atUs={openedFromLinkAtUs} />
        {caption}
      </div>
    );
  return (
    <div class="play">
      {caption}
      <div class="acts">
        {listMoves(run, scene, hasSeenBug).map((move, i) => (
          <ActionButton key={i} {...move} />
        ))}
      </div>
      {(stoppedLeaders > 0 || score.lost.length > 0) && (
        <p class={score.lost.length > 0 ? 'result lost' : 'result'}>
          {formatResult('You', stoppedLeaders, score, hasBug)}{' '}
          <Share run={run} text={formatResult('I', stoppedLeaders, score, hasBug)} />
        </p>
      )}
      <MembersTable scene={scene} />
    </div>
  );
}

const COPIED_NOTICE_MS = 2_000;

function Share({ run, text }: ViewProps & { readonly text: string }): JSX.Element {
  const [isCopied, setCopied] = useState(false);
  const shareRun = async (): Promise<void> => {
    setCopied(await share(run, run.toUrlFragment('dare'), text));
    setTimeout(() => setCopied(false), COPIED_NOTICE_MS);
  };
  return (
    <button type="button" aria-live="polite" onClick={() => void shareRun()}>
      {isCopied ? 'Copied' : 'Share this run'}
    </button>
  );
}

/** The prompt shown to the recipient of a shared link. */
function Invitation({
  run,
  recording,
  atUs,
}: ViewProps & { readonly recording: Recording; readonly atUs: number }): JSX.Element {
  const hasBug = run.setup.value.bug !== undefined;
  const replayFromStart = (): void => {
    run.seek(0);
    run.play();
  };
  return (
    <>
      <p class="told invites">
        {formatResult('Somebody', countStoppedLeaders(recording, atUs), scoreAt(recording, atUs), hasBug)}
      </p>
      <div class="acts">
        <ActionButton
          icon="start"
          label="Try it in a new run"
          shortcut="N"
          extraClasses="main"
          onClick={() => startNewRun(run, false)}
        />
        <ActionButton icon="clock" label="Watch what they did" shortcut="Home" onClick={replayFromStart} />
      </div>
    </>
  );
}
