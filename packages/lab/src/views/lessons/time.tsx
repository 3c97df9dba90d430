/** A lesson's footer: the step controls, and a timeline labelled with the step names. */
import type { JSX } from 'preact';
import { Icon, PauseIcon } from '../../page/icons.tsx';
import { useSize } from '../../page/size.ts';
import type { ViewProps } from '../../page/views.ts';
import type { RunStore } from '../../run/store.ts';
import { PauseRun } from '../controls/pause-run.tsx';
import { createPicturePlayer } from './pictures/playback.ts';
import { createRingPlayer } from './play.ts';
import { type LessonPosition, type PicturePosition, parsePosition, type RingPosition, stepLinkTo } from './position.ts';
import { getProgress, type Player } from './progress.ts';
import { type LessonStrip, layOutLessonStrip, layOutPictureStrip } from './strip-shapes.ts';

export function LessonFooter({ run }: ViewProps): JSX.Element {
  const position = parsePosition(run.viewState.value);
  if (position === null) return <PauseRun run={run} />;
  const player = position.schedule === null ? createPicturePlayer(position) : createRingPlayer(run, position);
  return (
    <>
      <StepControls viewState={run.viewState.value} position={position} player={player} />
      {position.schedule === null ? (
        <PictureTimeline run={run} position={position} />
      ) : (
        <RingTimeline run={run} position={position} />
      )}
    </>
  );
}

interface StepControlsProps {
  readonly viewState: string;
  readonly position: LessonPosition;
  readonly player: Player;
}

function StepControls({ viewState, position, player }: StepControlsProps): JSX.Element {
  const { lesson, index } = position;
  const { isPlaying } = player;
  const { isAnswerSeen } = getProgress(viewState);
  return (
    <div class="transport steps">
      <StepLink position={position} index={index - 1} icon="left" label="Previous step" shortcut="ArrowLeft" />
      <span class="clock">
        step {index + 1} of {lesson.steps.length + 1}
      </span>
      <StepLink position={position} index={index + 1} icon="right" label="Next step" shortcut="ArrowRight" />
      <button
        type="button"
        class="round quiet"
        aria-keyshortcuts="Space"
        aria-label={isPlaying ? 'Pause' : isAnswerSeen ? 'Watch again' : 'Play'}
        onClick={isPlaying ? player.pause : isAnswerSeen ? player.replay : player.play}
      >
        {isPlaying || !isAnswerSeen ? <PauseIcon isPlaying={isPlaying} /> : <Icon name="repeat" />}
      </button>
    </div>
  );
}

interface StepLinkProps {
  readonly position: LessonPosition;
  readonly index: number;
  readonly icon: 'left' | 'right';
  readonly label: string;
  readonly shortcut: string;
}

function StepLink({ position: { lesson }, index, icon, label, shortcut }: StepLinkProps): JSX.Element {
  const isAvailable = index >= 0 && index <= lesson.steps.length;
  if (!isAvailable) return <span class="round quiet" />;
  return (
    <a class="round quiet" href={stepLinkTo(lesson, index)} aria-label={label} aria-keyshortcuts={shortcut}>
      <Icon name={icon} />
    </a>
  );
}

interface TimelineProps<Position extends LessonPosition> {
  readonly run: RunStore;
  readonly position: Position;
}

/** The timeline of a lesson that plays a cluster run, whose replicas are drawn in a ring. */
function RingTimeline({ run, position }: TimelineProps<RingPosition>): JSX.Element {
  const { elementRef, size } = useSize();
  const { width } = size.value;
  const { recording } = run;
  const canDraw = recording !== null && run.scene.value !== null && width > 0;
  return (
    <div class="strip lesson-strip" ref={elementRef}>
      {canDraw && (
        <Drawing
          position={position}
          strip={layOutLessonStrip(recording, position, run.atUs.value, width)}
          width={width}
        />
      )}
    </div>
  );
}

/** A lesson with a custom picture has no cluster run, so its timeline shows only the step names. */
function PictureTimeline({ run, position }: TimelineProps<PicturePosition>): JSX.Element {
  const { elementRef, size } = useSize();
  const { width } = size.value;
  return (
    <div class="strip lesson-strip" ref={elementRef}>
      <PauseRun run={run} />
      {width > 0 && <Drawing position={position} strip={layOutPictureStrip(position, width)} width={width} />}
    </div>
  );
}

interface DrawingProps {
  readonly position: LessonPosition;
  readonly strip: LessonStrip;
  readonly width: number;
}

function Drawing({ position: { lesson, index }, strip, width }: DrawingProps): JSX.Element {
  return (
    <>
      <svg width={width} height={60} aria-hidden="true">
        {strip.partitions.map((partition) => (
          <rect
            key={partition.x}
            class="partition-band"
            x={partition.x}
            y={14}
            width={partition.width}
            height={40}
            rx={4}
          />
        ))}
        <path class="base" d={`M0 29H${width}`} />
        {strip.bands.map(({ x, y, width: bandWidth, type, text }) => (
          <g key={`${x}:${y}:${type}`}>
            <rect class={`band ${type}`} x={x} y={22 + y} width={bandWidth} height={14} rx={3} />
            <text class={`band-text ${type}`} x={x + 7} y={33 + y}>
              {text}
            </text>
          </g>
        ))}
        {strip.crashes.map(({ x, name }) => (
          <g key={`${x}${name}`}>
            <path class="mark fault" d={`M${x - 3} 9l6 6M${x + 3} 9l-6 6`} />
            <text class="event" x={x + 6} y={16}>
              {name}
            </text>
          </g>
        ))}
        <path class="now" d={`M${strip.nowX} 4V56`} />
        <circle class="now-knob" cx={strip.nowX} cy={5} r={5} />
      </svg>
      <ol aria-label="Steps">
        {strip.steps.map(({ name, index: stepIndex }) => (
          <li key={name}>
            <a href={stepLinkTo(lesson, stepIndex)} aria-current={stepIndex === index ? 'step' : undefined}>
              {name}
            </a>
          </li>
        ))}
      </ol>
    </>
  );
}
