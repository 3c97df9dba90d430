/** The left column: a question, its possible answers, and why one of them is right. */
import { useSignalEffect } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { Icon } from '../../page/icons.tsx';
import type { ViewProps } from '../../page/views.ts';
import { Sentence } from '../../ring/names.tsx';
import { type Scene, sceneAt } from '../../run/scene.ts';
import type { RunStore } from '../../run/store.ts';
import { MembersTable } from '../cluster/members-table.tsx';
import { LESSONS } from './catalog.ts';
import { Welcome } from './contents.tsx';
import { findResumeStep, isFinished, markStepSeen } from './finished.ts';
import { lessonTitle, preventLineBreaks } from './lesson.ts';
import { createPicturePlayer, enterPicture } from './pictures/playback.ts';
import { createRingPlayer, enterStep, pauseAtStepTarget } from './play.ts';
import {
  clusterLinkTo,
  type LessonPosition,
  type PicturePosition,
  parsePosition,
  type RingPosition,
  stepLinkTo,
  stepTimes,
} from './position.ts';
import { getProgress, type Player, recordGuess } from './progress.ts';

export function LessonSidebar({ run }: ViewProps): JSX.Element {
  const position = parsePosition(run.viewState.value);
  useSignalEffect(() => pauseAtStepTarget(run));
  if (position === null) return <Welcome />;
  return position.schedule === null ? (
    <PictureLessonText run={run} position={position} />
  ) : (
    <ClusterLessonText run={run} position={position} />
  );
}

const EMPTY_SCENE: Scene = { atUs: 0, quorumSize: 0, members: [], messagesInFlight: [], cuts: [] };

interface PositionProps<Position extends LessonPosition> {
  readonly run: RunStore;
  readonly position: Position;
}

function PictureLessonText({ run, position }: PositionProps<PicturePosition>): JSX.Element {
  const viewState = run.viewState.value;
  useEffect(() => enterPicture(viewState, position), [stepLinkTo(position.lesson, position.index)]);
  return (
    <LessonText
      viewState={viewState}
      position={position}
      player={createPicturePlayer(position)}
      questionScene={EMPTY_SCENE}
      scene={EMPTY_SCENE}
    />
  );
}

function ClusterLessonText({ run, position }: PositionProps<RingPosition>): JSX.Element {
  const { recording } = run;
  const scene = run.scene.value;
  const { startUs } = stepTimes(position.schedule, position.index);
  const stepLink = stepLinkTo(position.lesson, position.index);
  // A deferred effect could run after the user has followed the next link, and would then replace that link's run.
  useLayoutEffect(() => enterStep(run, position), [stepLink]);
  // The caption describes the scene at the time of the question, even after playback has moved on.
  const isRecorded = recording !== null && recording.endUs >= startUs;
  const questionScene = useMemo(() => (isRecorded ? sceneAt(recording, startUs, 0) : scene), [stepLink, isRecorded]);
  const textProps = { viewState: run.viewState.value, position, player: createRingPlayer(run, position) };
  return (
    <>
      <LessonText {...textProps} questionScene={questionScene ?? EMPTY_SCENE} scene={scene ?? EMPTY_SCENE} />
      {scene !== null && <MembersTable scene={scene} />}
    </>
  );
}

interface LessonTextProps {
  readonly viewState: string;
  readonly position: LessonPosition;
  readonly player: Player;
  /** The cluster's state at the moment of the question. */
  readonly questionScene: Scene;
  /** The cluster's state at the current playback time. */
  readonly scene: Scene;
}

function LessonText(props: LessonTextProps): JSX.Element {
  const { lesson, index, lessonNumber, step } = props.position;
  // Scroll to the top on each new step. On a phone, the user has scrolled past the picture to reach the "Next" link.
  useEffect(() => scrollTo({ top: 0 }), [lesson, index]);
  const container = useRef<HTMLDivElement>(null);
  useEffect(() => {
    // The link that led here is gone. Without a focus, Tab would go on from where that link was.
    if (document.activeElement === document.body) container.current?.focus({ preventScroll: true });
  }, [lesson, index]);
  return (
    <div class="lesson" key={stepLinkTo(lesson, index)} ref={container} tabIndex={-1}>
      <p class="where">
        <a href="#lessons">Lesson {lessonNumber}</a> · {lessonTitle(lesson)}
      </p>
      {step === null ? <LessonSummary {...props} /> : <Quiz {...props} step={step} />}
    </div>
  );
}

type QuizProps = LessonTextProps & { readonly step: NonNullable<LessonPosition['step']> };

function Quiz(props: QuizProps): JSX.Element {
  const { viewState, position, player, questionScene, step } = props;
  const { question, caption } = step;
  const container = useRef<HTMLDivElement>(null);
  const { guess, isAnswerSeen } = getProgress(viewState);
  const correctOption = isAnswerSeen ? player.getCorrectOption() : null;
  const isGuessWrong = correctOption !== null && guess !== null && guess !== correctOption;
  const onGuess = (option: number): void => {
    if (!recordGuess(viewState, option)) return;
    markStepSeen(position.lesson, position.index);
    player.play();
  };
  useEffect(() => {
    // Bring the picture back into view. In a small window, the user had to scroll past it to reach the answers.
    if (guess !== null) scrollToPicture();
  }, [guess]);
  useEffect(() => {
    // Moves the focus to the next step's link, so that users who answered by keyboard can continue by keyboard.
    if (!isAnswerSeen || container.current === null) return;
    const nextLink = container.current.querySelector<HTMLElement>('.main');
    // The explanation matters more than the top of the picture, if the window cannot hold both. Two compared runs fill
    // a phone's screen, and have a sentence of their own.
    scrollToPicture();
    nextLink?.scrollIntoView({ block: 'nearest' });
    if (document.querySelector('.comparison') !== null) scrollToPicture();
    if (container.current.contains(document.activeElement)) nextLink?.focus({ preventScroll: true });
  }, [isAnswerSeen]);
  return (
    <div ref={container}>
      <h1 class="lead-text" aria-live="polite">
        <Sentence parts={caption} scene={questionScene} />
      </h1>
      <h2 id="question">{preventLineBreaks(question.prompt)}</h2>
      <div class="options" role="group" aria-labelledby="question">
        {question.options.map(([text], i) => (
          <button
            key={text}
            type="button"
            class={`act option${i === correctOption ? ' right' : ''}${isGuessWrong && i === guess ? ' wrong' : ''}`}
            aria-keyshortcuts={String(i + 1)}
            aria-pressed={guess === i}
            aria-disabled={guess !== null}
            onClick={() => onGuess(i)}
          >
            <i aria-hidden="true" />
            <span>{text}</span>
            {i === correctOption && <b>Right</b>}
            {isGuessWrong && i === guess && <b>Wrong</b>}
            {guess === null && <kbd aria-hidden="true">{i + 1}</kbd>}
          </button>
        ))}
      </div>
      <Answer {...props} />
    </div>
  );
}

function scrollToPicture(): void {
  document.querySelector('.stage')?.scrollIntoView({ block: 'nearest' });
}

function Answer({ viewState, position, player, step, scene }: QuizProps): JSX.Element {
  const { lesson, index } = position;
  const nextStep = lesson.steps[index + 1];
  const { guess, isAnswerSeen } = getProgress(viewState);
  const wrongGuessExplanation = step.question.options[guess ?? -1]?.[2];
  return (
    <>
      <p class={isAnswerSeen ? 'answer because' : 'answer'} role="status">
        {isAnswerSeen ? (
          <>
            {wrongGuessExplanation !== undefined && (
              <span class="why-not">
                <b>Why not your guess?</b> {preventLineBreaks(wrongGuessExplanation)}{' '}
              </span>
            )}
            <Sentence parts={step.explanation} scene={scene} />
          </>
        ) : guess === null ? (
          'Guess first. Then you will see it happen.'
        ) : (
          'Watch what happens.'
        )}
      </p>
      {isAnswerSeen && (
        <a class="act main" href={stepLinkTo(lesson, index + 1)} aria-keyshortcuts="Enter">
          <span>{nextStep === undefined ? 'What to remember' : `Next: ${nextStep.name}`}</span>
          <Icon name="right" />
        </a>
      )}
      {isAnswerSeen && (
        <button type="button" class="unseen" aria-keyshortcuts="R" onClick={player.replay}>
          Watch again
        </button>
      )}
    </>
  );
}

function LessonSummary({ position, scene }: LessonTextProps): JSX.Element {
  const { lesson, lessonNumber } = position;
  const nextLesson = LESSONS[lessonNumber];
  const openStep = findResumeStep(lesson) ?? 0;
  const { link, text } = lesson.view ?? {
    // The Cluster view takes over the page's run only if that has loaded.
    link: scene === EMPTY_SCENE && position.schedule !== null ? clusterLinkTo(position) : '#cluster',
    text: 'Break this cluster yourself',
  };
  return (
    <>
      <h1 class="lead-text">{lesson.guidingQuestion}</h1>
      <ol class="learned">
        {lesson.takeaways.map((sentence) => (
          <li key={sentence}>{sentence}</li>
        ))}
      </ol>
      {!isFinished(lesson) && (
        <p class="answer">
          This lesson gets its tick when you have guessed in every step.{' '}
          <a href={stepLinkTo(lesson, openStep)}>
            <u>Go to step {openStep + 1}</u>
          </a>
        </p>
      )}
      <div class="acts">
        {nextLesson !== undefined && (
          <a class="act main" href={stepLinkTo(nextLesson, 0)} aria-keyshortcuts="Enter">
            <span>Next lesson: {nextLesson.name}</span>
            <Icon name="right" />
          </a>
        )}
        <a class="act" href={link} aria-keyshortcuts="B">
          <Icon name="cut" />
          <span>{text}</span>
          <kbd aria-hidden="true">B</kbd>
        </a>
      </div>
      <dl class="read-on">
        <dt>What the papers call it</dt>
        {lesson.glossary.map(([plainWords, term]) => (
          <dd key={plainWords}>
            “{plainWords}”: <b>{term}</b>
          </dd>
        ))}
        <dt>Read on</dt>
        <dd>
          {lesson.source.paper}, {lesson.source.section}
        </dd>
        <dt>The code that runs here</dt>
        <dd>
          <code>{lesson.source.file}</code>
        </dd>
      </dl>
    </>
  );
}
