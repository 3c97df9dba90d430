/** The first screen: five computers keep one number, and the visitor tries to make them lose it. */
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Act } from '../../page/act.tsx';
import type { Room, RoomProps } from '../../page/rooms.ts';
import { share } from '../../page/share.ts';
import { Sentence, spoken } from '../../ring/names.tsx';
import { Ring } from '../../ring/ring.tsx';
import type { Film } from '../../run/film.ts';
import type { Scene } from '../../run/scene.ts';
import { MembersTable } from '../cluster/members-table.tsx';
import './dare.css';
import { beginAgain, movesOf, stop } from './moves.ts';
import { scoreAt, stoppedLeaders } from './score.ts';
import { dareScene, resultOf, toldAt } from './story.ts';

export const room: Room = { Words, Stage };

function Stage({ run }: RoomProps): JSX.Element {
  const { film } = run;
  const scene = run.scene.value;
  return (
    <Ring
      scene={scene === null || film === null ? null : dareScene(scene, scoreAt(film, scene.atUs))}
      namesShores
      onReplica={(member) => (scene?.members[member - 1]?.up === true ? stop(run, member) : run.start(member))}
      onCut={(links) => run.cut(links)}
      onHeal={() => run.cut([])}
    />
  );
}

function Words({ run }: RoomProps): JSX.Element {
  const { film } = run;
  const scene = run.scene.value;
  const score = film === null || scene === null ? null : scoreAt(film, scene.atUs);
  const [confirmed, lost] = [score?.confirmed.length ?? 0, score?.lost.length ?? 0];
  const hasBug = run.setup.value.bug !== undefined;
  // Who has met the bug keeps its button in later runs.
  const [knowsBug, setKnowsBug] = useState(false);
  useEffect(() => setKnowsBug(knowsBug || hasBug), [hasBug]);
  useEffect(
    () =>
      run.narrate((now, whole) => {
        const { words, stillS = 0 } = toldAt(whole, now, scoreAt(whole, now.atUs), hasBug);
        return { text: spoken(words), stillS };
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
          <strong>{confirmed}</strong> {confirmed === 1 ? 'write' : 'writes'} confirmed
        </p>
        <p class={lost > 0 ? 'broken' : ''}>
          <strong>{lost}</strong> of them lost
        </p>
      </div>
      {film !== null && scene !== null && <Play run={run} film={film} scene={scene} knowsBug={knowsBug} />}
    </>
  );
}

interface PlayProps extends RoomProps {
  readonly film: Film;
  readonly scene: Scene;
  readonly knowsBug: boolean;
}

function Play({ run, film, scene, knowsBug }: PlayProps): JSX.Element {
  const hasBug = run.setup.value.bug !== undefined;
  const score = scoreAt(film, scene.atUs);
  const leaders = stoppedLeaders(film, scene.atUs);
  const linkedUs = run.linkedUs.value;
  const isOver = film.ending !== null && scene.atUs >= film.endUs;
  const words = isOver
    ? ['The bug has damaged their data, and they cannot go on.']
    : toldAt(film, scene, score, hasBug).words;
  const told = (
    <p class="told" aria-live="polite">
      <Sentence words={words} scene={scene} />
    </p>
  );
  if (linkedUs !== null)
    return (
      <div class="play">
        <Invitation run={run} film={film} atUs={linkedUs} />
        {told}
      </div>
    );
  return (
    <div class="play">
      {told}
      <div class="acts">
        {movesOf(run, scene, knowsBug).map((move, i) => (
          <Act key={i} {...move} />
        ))}
      </div>
      {(leaders > 0 || score.lost.length > 0) && (
        <p class={score.lost.length > 0 ? 'result lost' : 'result'}>
          {resultOf('You', leaders, score, hasBug)} <Share run={run} text={resultOf('I', leaders, score, hasBug)} />
        </p>
      )}
      <MembersTable scene={scene} />
    </div>
  );
}

const COPIED_MS = 2_000;

function Share({ run, text }: RoomProps & { readonly text: string }): JSX.Element {
  const [isCopied, setCopied] = useState(false);
  const send = async (): Promise<void> => {
    setCopied(await share(run, run.address('dare'), text));
    setTimeout(() => setCopied(false), COPIED_MS);
  };
  return (
    <button type="button" aria-live="polite" onClick={() => void send()}>
      {isCopied ? 'Copied' : 'Share this run'}
    </button>
  );
}

/** What somebody sees who has opened a link. */
function Invitation({ run, film, atUs }: RoomProps & { readonly film: Film; readonly atUs: number }): JSX.Element {
  const hasBug = run.setup.value.bug !== undefined;
  const watch = (): void => {
    run.seek(0);
    run.play();
  };
  return (
    <>
      <p class="told invites">{resultOf('Somebody', stoppedLeaders(film, atUs), scoreAt(film, atUs), hasBug)}</p>
      <div class="acts">
        <Act icon="start" label="Try it in a new run" shortcut="N" look="main" onClick={() => beginAgain(run, false)} />
        <Act icon="clock" label="Watch what they did" shortcut="Home" onClick={watch} />
      </div>
    </>
  );
}
