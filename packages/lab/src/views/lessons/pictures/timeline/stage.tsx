import type { JSX } from 'preact';
import { useSize } from '../../../../page/size.ts';
import type { Stage } from '../pictures.ts';
import { type Label, type TrackShapes, trackShapes } from './shapes.ts';
import { formatCounter, statesAt, type Timeline, type Track } from './timeline.ts';
import './timeline.css';

export const stage: Stage<'calls'> = { Picture, frameMs: 60 };

function Picture({ frame }: { readonly frame: Timeline }): JSX.Element {
  return (
    <div class="picture timelines">
      <Timelines timeline={frame} />
    </div>
  );
}

/** Stacks the timelines of the tracks vertically, so that their time axes align. */
export function Timelines({ timeline }: { readonly timeline: Timeline }): JSX.Element {
  return (
    <>
      {timeline.tracks.map((track, i) => (
        <TrackTimeline key={i} track={track} timeline={timeline} />
      ))}
    </>
  );
}

function TrackTimeline({ track, timeline }: { readonly track: Track; readonly timeline: Timeline }): JSX.Element {
  const { elementRef, size } = useSize();
  const { atMs } = timeline;
  const { verdict } = track;
  return (
    <div class="timeline">
      <p class="heading">
        <b>{track.title}</b>
        {track.counters.map((counter) => (
          <span key={counter.text}>
            <i class={`sign ${counter.kind} ${counter.outcome}`} aria-hidden="true">
              {counter.outcome === 'rejected' && '×'}
            </i>
            {formatCounter(track, atMs, counter)}
          </span>
        ))}
        {verdict !== undefined && verdict.atMs <= atMs && (
          <span class={verdict.hasViolation ? 'ended broken' : 'ended'}>{verdict.text}</span>
        )}
      </p>
      <div class="drawn" ref={elementRef}>
        {size.value.width > 0 && <Drawing shapes={trackShapes(track, timeline, size.value)} {...size.value} />}
      </div>
      <ul class="unseen">
        {track.bands.map(({ name }) => (
          <li key={name}>
            {name}:{' '}
            {statesAt(track, name, atMs)
              .map(({ state }) => state)
              .join(', then ')}
          </li>
        ))}
      </ul>
    </div>
  );
}

interface DrawingProps {
  readonly shapes: TrackShapes;
  readonly width: number;
  readonly height: number;
}

function Drawing({ shapes, width, height }: DrawingProps): JSX.Element {
  const { names, spans, backgrounds, calls, lostWriteRings, lossLabel, ticks, nowX, bottom } = shapes;
  return (
    <svg width={width} height={height} aria-hidden="true">
      {backgrounds.map((background) => (
        <rect key={background.y} class="rows-ground" {...background} />
      ))}
      {spans.map(({ state, label, ...box }, i) => (
        <g key={i} data-state={state}>
          <rect {...box} rx="2" />
          {label !== null && <Text label={label} />}
        </g>
      ))}
      {calls.map(({ className, isCross, ...box }, i) =>
        isCross ? (
          <path
            key={i}
            class={`sign ${className}`}
            d={`M${box.x} ${box.y}l${box.width} ${box.height}m0 ${-box.height}l${-box.width} ${box.height}`}
          />
        ) : (
          <rect key={i} class={`sign ${className}`} {...box} rx="1.5" />
        ),
      )}
      <g class="lost-write">
        {lostWriteRings.map((ring, i) => (
          <g key={i}>
            <ellipse {...ring} ry="9" />
            <path d={`M${ring.cx - 4} ${ring.cy - 4}l8 8m0 -8l-8 8`} />
          </g>
        ))}
        {lossLabel !== null && <Text label={lossLabel} />}
      </g>
      {[...names, ...ticks].map((label, i) => (
        <Text key={i} label={label} />
      ))}
      <path class="playhead" d={`M${nowX} 0V${bottom}`} />
    </svg>
  );
}

function Text({ label: { x, y, text } }: { readonly label: Label }): JSX.Element {
  return (
    <text x={x} y={y}>
      {text}
    </text>
  );
}
