/** The timeline of the whole run. Users scrub through it by dragging or with the arrow keys. */
import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useMemo, useRef } from 'preact/hooks';
import { useSize } from '../page/size.ts';
import type { Recording } from '../run/recording.ts';
import type { RunStore } from '../run/store.ts';
import { type BandShape, computeWindowEndUs, type StripShapes, stripShapes } from './shapes.ts';
import { type Span, scrollSpanTo, zoomSpan } from './zoom.ts';

const TOP_MARGIN = 22;

export function Strip({ run }: { readonly run: RunStore }): JSX.Element {
  const { elementRef, size } = useSize();
  const { width } = size.value;
  const { span, zoomBy } = useSpan(run);
  const { fromUs, toUs } = span;
  const shapes = useShapes(run, span, width);
  const atUs = run.atUs.value;
  const timeAt = (event: MouseEvent): number => {
    const { left } = (event.currentTarget as Element).getBoundingClientRect();
    return fromUs + ((event.clientX - left) / width) * (toUs - fromUs);
  };
  return (
    <div class="strip" ref={elementRef}>
      <svg
        width={width}
        height={86}
        role="slider"
        tabIndex={0}
        aria-label="Time"
        aria-valuemin={0}
        aria-valuemax={toUs / 1e6}
        aria-valuenow={atUs / 1e6}
        aria-valuetext={`${(atUs / 1e6).toFixed(2)} seconds`}
        onWheel={(event) => {
          event.preventDefault();
          zoomBy(event.deltaY > 0 ? 1.25 : 0.8, timeAt(event));
        }}
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId);
          run.pause();
          run.seek(timeAt(event));
        }}
        onPointerMove={(event) => {
          if (event.buttons === 1) run.seek(timeAt(event));
        }}
      >
        {shapes !== null && (
          <Drawing shapes={shapes} playheadX={((atUs - fromUs) / (toUs - fromUs)) * width} width={width} />
        )}
      </svg>
      <button type="button" class="unseen" aria-keyshortcuts="+" onClick={() => zoomBy(0.5, atUs)}>
        Zoom in
      </button>
      <button type="button" class="unseen" aria-keyshortcuts="-" onClick={() => zoomBy(2, atUs)}>
        Zoom out
      </button>
    </div>
  );
}

interface Zoom {
  readonly span: Span;
  /** Shows `factor` times as much time, centred on `centreUs`. */
  readonly zoomBy: (factor: number, centreUs: number) => void;
}

/** Returns the visible time span of the run. Unless the user has zoomed, it covers everything played so far. */
function useSpan(run: RunStore): Zoom {
  const zoomedSpan = useSignal<Span | null>(null);
  const furthestPlayed = useRef<{ recording: Recording | null; atUs: number }>({ recording: null, atUs: 0 });
  const { recording } = run;
  const atUs = run.atUs.value;
  if (furthestPlayed.current.recording !== recording) furthestPlayed.current = { recording, atUs: 0 };
  furthestPlayed.current.atUs = Math.max(furthestPlayed.current.atUs, atUs);
  const totalUs =
    recording === null
      ? 1
      : (finalDurationUs(recording) ?? computeWindowEndUs(furthestPlayed.current.atUs, recording.typicalLatencyUs));
  const span = zoomedSpan.value === null ? { fromUs: 0, toUs: totalUs } : scrollSpanTo(zoomedSpan.value, atUs);
  const zoomBy = (factor: number, centreUs: number): void => {
    zoomedSpan.value = zoomSpan(span, centreUs, factor, totalUs, recording?.typicalLatencyUs ?? 1);
  };
  return { span, zoomBy };
}

/** Memoizes the shapes. Recordings are mutated as they grow, so the memo also depends on their end times. */
function useShapes(run: RunStore, { fromUs, toUs }: Span, width: number): StripShapes | null {
  const { recording, original } = run;
  const forkUs = run.forkUs.value;
  const divergedUs = run.divergedAtUs.value;
  return useMemo(
    () =>
      recording === null || width === 0
        ? null
        : stripShapes({ recording, original, forkUs, divergedUs, fromUs, toUs, width }),
    [
      recording,
      recording?.endUs,
      recording?.eventTimesUs.length,
      original?.endUs,
      fromUs,
      toUs,
      width,
      forkUs,
      divergedUs,
    ],
  );
}

/** Returns the length of a run that has ended, or null while it can grow. */
function finalDurationUs({ endReason, endUs }: Recording): number | null {
  return endReason === null ? null : endUs;
}

function Drawing({
  shapes,
  playheadX,
  width,
}: {
  readonly shapes: StripShapes;
  readonly playheadX: number;
  readonly width: number;
}): JSX.Element {
  const { ticks, bands, originalBands, partitions, markers, fork, rows } = shapes;
  const top = originalBands.length > 0 ? TOP_MARGIN + 8 : TOP_MARGIN + 10;
  return (
    <>
      {ticks.map(({ x, text, anchor }) => (
        <text key={text} class="tick" x={x} y={84} text-anchor={anchor}>
          {text}
        </text>
      ))}
      {originalBands.map((band) => (
        <rect key={band.x} class={`band past ${band.type}`} x={band.x} y={2} width={band.width} height={6} rx={3} />
      ))}
      {partitions.map(({ x, width: bandWidth }) => (
        <rect
          key={x}
          class="partition-band"
          x={x}
          y={top - 5}
          width={Math.max(0, Math.min(bandWidth, playheadX - x))}
          height={rows * 18 + 6}
        />
      ))}
      <path class="base" d={`M${fork === null ? 0 : fork.x + 14} ${top + 7}H${width}`} />
      {fork !== null && <ForkConnector fork={fork} top={top} width={width} />}
      {bands.map((band) => (
        <PlayedBand key={`${band.x}:${band.y}`} band={band} top={top} playheadX={playheadX} />
      ))}
      {markers
        .filter(({ x }) => x <= playheadX)
        .map((mark, i) => (
          <path key={i} class={`mark ${mark.type}`} d={`M${mark.x} ${top - 2}v-5`}>
            <title>{mark.text}</title>
          </path>
        ))}
      <path class="now" d={`M${playheadX} ${originalBands.length > 0 ? 14 : 4}V68`} />
      <circle class="now-knob" cx={playheadX} cy={originalBands.length > 0 ? 14 : 5} r={5} />
    </>
  );
}

/** The connector from the original run to the forked one. */
function ForkConnector({
  fork,
  top,
  width,
}: {
  fork: NonNullable<StripShapes['fork']>;
  top: number;
  width: number;
}): JSX.Element {
  const { x, divergedX } = fork;
  return (
    <>
      <path class="branch" d={`M${x} 5C${x + 14} 5 ${x} ${top + 7} ${x + 14} ${top + 7}`} />
      <text class="event" x={x - 4} y={top + 11} text-anchor="end">
        your fork
      </text>
      <text class="event" x={width} y={22} text-anchor="end">
        first run
      </text>
      {divergedX !== null && (
        <g class="divergence-mark" transform={`translate(${divergedX} 5)`}>
          <title>From here the two runs differ</title>
          <circle r="8" />
          <path d="M-3.5 -1.7H3.5M-3.5 1.7H3.5M-2 4L2 -4" />
        </g>
      )}
    </>
  );
}

/**
 * Draws a band (a period such as an election or one member's leadership) up to the playhead. The rest is already
 * simulated, but stays hidden.
 */
function PlayedBand({
  band,
  top,
  playheadX,
}: {
  readonly band: BandShape;
  readonly top: number;
  readonly playheadX: number;
}): JSX.Element | null {
  const { x, y, width, type, text } = band;
  const visibleWidth = Math.max(0, Math.min(width, playheadX - x));
  if (visibleWidth === 0) return null;
  return (
    <g>
      <rect class={`band ${type}`} x={x} y={top + y} width={visibleWidth} height={14} rx={3} />
      {text !== '' && visibleWidth > text.length * 6.2 + 8 && (
        <text class={`band-text ${type}`} x={x + 7} y={top + y + 11}>
          {text}
        </text>
      )}
    </g>
  );
}
