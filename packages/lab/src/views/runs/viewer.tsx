/**
 * The components that show an open file: verdict, controls, diagram and overview. They are used by both the Runs view
 * and saved reports. A *mark* is the point that represents one event in the diagram.
 */

import type { Chart } from '@polder/core/clocks/internal';
import { useComputed, useSignal, useSignalEffect } from '@preact/signals';
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { drawOnCanvas } from '../../page/drawings.ts';
import { Icon } from '../../page/icons.tsx';
import { type Size, useSize } from '../../page/size.ts';
import { themeVersion } from '../../page/theme.ts';
import type { FileViewer } from './files.ts';
import { layOut, markAt, type Shapes } from './layout.ts';
import type { Finding } from './opened-file.ts';
import { type Colours, Painter, readColours } from './paint.ts';

/** An icon for each verdict: violated (`broken`), satisfied (`kept`), undecided, or not checked (`read`). */
const ICONS: Readonly<Record<Finding['result'], string>> = {
  broken: 'M7 7l6 6M13 7l-6 6',
  kept: 'M6 10.4l2.7 2.7L14 7.4',
  unknown: 'M7.6 8a2.4 2.4 0 1 1 3.4 2.2c-.7.4-1 .8-1 1.6M10 14.4v.1',
  read: '',
};

/** The verdict and its explanation. */
export function FindingView({
  finding,
  viewer,
}: {
  readonly finding: Finding;
  readonly viewer: FileViewer;
}): JSX.Element {
  const { result, title, more, focus, order, notes } = finding;
  return (
    <>
      <h1 class={title.length > 90 ? 'long' : ''}>
        {result !== 'read' && (
          <svg
            class={`verdict ${result}`}
            viewBox="0 0 20 20"
            role="img"
            aria-label={{ broken: 'Wrong:', kept: 'Right:', unknown: 'Undecided:' }[result]}
          >
            <circle cx="10" cy="10" r="10" />
            <path d={ICONS[result]} />
          </svg>
        )}
        {title}
      </h1>
      {more !== '' && more !== title && <p class="more">{more}</p>}
      {order !== null && (
        <section class="order" aria-label={order.title}>
          <h2>
            {order.title}
            {order.leftOut > 0 && `, without the first ${order.leftOut}`}
          </h2>
          <ol>
            {order.steps.map(({ id, text, after }, i) => (
              <li key={`${id} ${text}`}>
                <button
                  type="button"
                  class={result === 'broken' && focus !== null && i === order.steps.length - 1 ? 'breaks' : ''}
                  onClick={() => viewer.goTo(id)}
                >
                  <span>{text}</span>
                  <span>{after}</span>
                </button>
              </li>
            ))}
          </ol>
        </section>
      )}
      {notes.map((note) => (
        <p key={note} class="note">
          {note}
        </p>
      ))}
    </>
  );
}

// ── Controls ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/** The toolbar above the diagram: chart selector, search box and zoom buttons. */
export function Controls({ viewer }: { readonly viewer: FileViewer }): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const views = viewer.openedFile.value?.views ?? [];
  const matches = viewer.matches.value;
  const matchNumber = matches === null ? 0 : matches.indexOf(viewer.selectedMarkIndex.value) + 1;
  return (
    <div class="controls">
      {views.length > 1 && (
        <div class="views" role="group" aria-label="Shown part">
          {views.map(({ name }, i) => (
            <button
              key={`${i} ${name}`}
              type="button"
              aria-pressed={i === viewer.viewIndex.value}
              onClick={() => viewer.showView(i)}
            >
              {name}
            </button>
          ))}
        </div>
      )}
      <div class="search">
        <input
          ref={input}
          type="search"
          placeholder="Search"
          aria-label="Search events"
          value={viewer.search.value}
          onInput={({ currentTarget }) => (viewer.search.value = currentTarget.value)}
          onKeyDown={(event) => {
            if (event.key === 'Enter') viewer.selectNext(event.shiftKey ? -1 : 1);
            if (event.key === 'Escape') event.currentTarget.blur();
          }}
        />
        <kbd aria-hidden="true">/</kbd>
        <button type="button" class="unseen" aria-keyshortcuts="/" onClick={() => input.current?.focus()}>
          Go to the search
        </button>
        <span class="count" role="status">
          {matches === null ? '' : matchNumber > 0 ? `${matchNumber} of ${matches.length}` : `${matches.length} found`}
        </span>
      </div>
      <div class="zoom">
        <button
          type="button"
          class="round quiet"
          aria-label="Zoom out"
          aria-keyshortcuts="-"
          onClick={() => viewer.zoom(1.6)}
        >
          <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
            <path d="M5 10h10" />
          </svg>
        </button>
        <button
          type="button"
          class="round quiet"
          aria-label="Zoom in"
          aria-keyshortcuts="+"
          onClick={() => viewer.zoom(1 / 1.6)}
        >
          <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
            <path d="M5 10h10M10 5v10" />
          </svg>
        </button>
      </div>
    </div>
  );
}

/** The selected event, with buttons to step to its neighbours. */
export function SelectedEvent({ viewer }: { readonly viewer: FileViewer }): JSX.Element {
  const mark = viewer.currentMark.value;
  return (
    <div class="chosen">
      <div class="steps">
        <button
          type="button"
          class="round"
          aria-label="Previous event"
          aria-keyshortcuts="ArrowLeft"
          onClick={() => viewer.selectNext(-1)}
        >
          <Icon name="left" />
        </button>
        <button
          type="button"
          class="round"
          aria-label="Next event"
          aria-keyshortcuts="ArrowRight"
          onClick={() => viewer.selectNext(1)}
        >
          <Icon name="right" />
        </button>
        <button type="button" class="unseen" aria-keyshortcuts="ArrowUp" onClick={() => viewer.selectInNextLane(-1)}>
          Event on the line above
        </button>
        <button type="button" class="unseen" aria-keyshortcuts="ArrowDown" onClick={() => viewer.selectInNextLane(1)}>
          Event on the line below
        </button>
      </div>
      <div class="event-text" aria-live="polite">
        {mark === null ? 'Choose an event to see what led to it.' : mark.text}
      </div>
      {mark !== null && (
        <div class="legend">
          <span class="past">possible causes</span>
          <span class="future">possible effects</span>
        </div>
      )}
    </div>
  );
}

// ── The diagram: drag to pan, use the wheel to zoom ──────────────────────────────────────────────────────────────────

/** A pointer press that moves less than this counts as a click. */
const CLICK_PX = 5;

export function Diagram({ viewer }: { readonly viewer: FileViewer }): JSX.Element {
  const { elementRef, size } = useSize();
  const canvas = useRef<HTMLCanvasElement>(null);
  const scrollTop = useSignal(0);
  const press = useRef<{ x: number; y: number; movedPx: number } | null>(null);
  const shapes = useComputed((): Shapes | null => {
    const chart = viewer.chart.value;
    const { width, height } = size.value;
    if (chart === null || width === 0) return null;
    return layOut(chart, { width, height, scrollTop: scrollTop.value, window: viewer.window.value }, viewer.cone.value);
  });
  useSignalEffect(() => {
    if (size.value.width > 0) viewer.widthPx = size.value.width - 100;
  });
  useSignalEffect(() => {
    void themeVersion.value;
    const currentShapes = shapes.value;
    if (canvas.current !== null && currentShapes !== null) paint(canvas.current, currentShapes, size.value, viewer);
  });
  /** Scrolls the lanes if they overflow. */
  const scroll = (deltaPx: number): void => {
    const max = (shapes.peek()?.contentHeight ?? 0) - size.peek().height;
    scrollTop.value = Math.max(0, Math.min(max, scrollTop.peek() + deltaPx));
  };
  const stepsPerPx = (): number => {
    const { from, to } = viewer.window.peek();
    return (to - from) / (size.peek().width - (shapes.peek()?.plotLeft ?? 0));
  };
  const onWheel = (event: WheelEvent): void => {
    event.preventDefault();
    const left = shapes.peek()?.plotLeft ?? 0;
    if (event.offsetX < left || event.shiftKey) return scroll(event.deltaY + event.deltaX);
    if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) return viewer.pan(event.deltaX * stepsPerPx());
    viewer.zoom(event.deltaY > 0 ? 1.2 : 1 / 1.2, viewer.window.peek().from + (event.offsetX - left) * stepsPerPx());
  };
  return (
    <div class="diagram" ref={elementRef}>
      <canvas
        ref={canvas}
        role="img"
        aria-label="Diagram of what happened, with time to the right. The arrow keys go from event to event."
        onWheel={onWheel}
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId);
          press.current = { x: event.clientX, y: event.clientY, movedPx: 0 };
        }}
        onPointerMove={(event) => {
          const last = press.current;
          if (last === null) return;
          const [deltaX, deltaY] = [event.clientX - last.x, event.clientY - last.y];
          press.current = {
            x: event.clientX,
            y: event.clientY,
            movedPx: last.movedPx + Math.abs(deltaX) + Math.abs(deltaY),
          };
          viewer.pan(-deltaX * stepsPerPx());
          scroll(-deltaY);
        }}
        onPointerUp={(event) => {
          const movedPx = press.current?.movedPx ?? 0;
          press.current = null;
          if (movedPx > CLICK_PX || shapes.value === null) return;
          viewer.select(markAt(shapes.value, event.offsetX, event.offsetY));
        }}
        onPointerCancel={() => (press.current = null)}
      />
    </div>
  );
}

// ── The overview (minimap) ───────────────────────────────────────────────────────────────────────────────────────────

const OVERVIEW_HEIGHT_PX = 40;

/** A minimap of the whole file, in which the user drags the visible window. */
export function Overview({ viewer }: { readonly viewer: FileViewer }): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null);
  const { elementRef, size } = useSize();
  useSignalEffect(() => {
    void themeVersion.value;
    const chart = viewer.chart.value;
    if (canvas.current === null || chart === null || size.value.width === 0) return;
    const { width } = size.value;
    const ratio = devicePixelRatio;
    canvas.current.width = width * ratio;
    canvas.current.height = OVERVIEW_HEIGHT_PX * ratio;
    const context = canvas.current.getContext('2d') as CanvasRenderingContext2D;
    context.scale(ratio, ratio);
    const colours = readColours(canvas.current);
    for (const { x, width: blockWidth, y, height, colour } of computeOverview(chart, width, OVERVIEW_HEIGHT_PX)) {
      context.fillStyle = colours[colour];
      context.fillRect(x, y, blockWidth, height);
    }
    const { from, to } = viewer.window.value;
    const scale = width / chart.length;
    context.strokeStyle = colours.ink;
    context.lineWidth = 1.5;
    context.beginPath();
    context.roundRect(from * scale + 1, 1, Math.max(6, (to - from) * scale - 2), OVERVIEW_HEIGHT_PX - 2, 5);
    context.stroke();
    const x = viewer.currentMark.value?.x;
    if (x === undefined) return;
    context.fillStyle = colours.ink;
    context.fillRect(x * scale - 0.75, 0, 1.5, OVERVIEW_HEIGHT_PX);
  });
  const goTo = (event: PointerEvent): void => {
    const { from, to } = viewer.window.peek();
    const position = (event.offsetX / size.value.width) * (viewer.chart.peek()?.length ?? 1);
    viewer.pan(position - (from + to) / 2);
  };
  return (
    <div class="overview" ref={elementRef}>
      <canvas
        ref={canvas}
        height={OVERVIEW_HEIGHT_PX}
        aria-hidden="true"
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId);
          goTo(event);
        }}
        onPointerMove={(event) => {
          if (event.buttons === 1) goTo(event);
        }}
      />
    </div>
  );
}

interface Block {
  readonly x: number;
  readonly width: number;
  readonly y: number;
  readonly height: number;
  readonly colour: keyof Colours;
}

const COLUMN_PX = 3;

/** Computes the minimap's blocks: event density, leadership and faults. */
function computeOverview({ marks, spans, length }: Chart, width: number, height: number): Block[] {
  const scale = width / length;
  const eventCounts = new Float64Array(Math.ceil(width / COLUMN_PX) + 1);
  const hasFault = new Uint8Array(eventCounts.length);
  for (const { x, tone } of marks) {
    const column = Math.max(0, Math.floor((x * scale) / COLUMN_PX));
    eventCounts[column] = (eventCounts[column] ?? 0) + 1;
    if (tone === 'fault' || tone === 'bad') hasFault[column] = 1;
  }
  const max = Math.max(...eventCounts);
  const blocks: Block[] = [];
  const baselineY = height - 12;
  for (const { x, endX, type } of spans) {
    if (type !== 'leads' && type !== 'alone') continue;
    blocks.push({
      x: x * scale,
      width: (endX - x) * scale,
      y: height - 9,
      height: 4,
      colour: type === 'leads' ? 'lead' : 'partition-edge',
    });
  }
  for (const [column, count] of eventCounts.entries()) {
    if (count === 0) continue;
    const barHeight = Math.max(2, (count / max) * (baselineY - 6));
    blocks.push({
      x: column * COLUMN_PX,
      width: COLUMN_PX - 1,
      y: baselineY - barHeight,
      height: barHeight,
      colour: hasFault[column] === 1 ? 'bad' : 'line-2',
    });
  }
  return blocks;
}

function paint(element: HTMLCanvasElement, shapes: Shapes, size: Size, viewer: FileViewer): void {
  const { selectedMarkIndex, violationMarkIndex, matchSet } = viewer;
  const highlights = {
    selectedMark: selectedMarkIndex.value,
    violationMark: violationMarkIndex.value,
    matches: matchSet.value,
  };
  drawOnCanvas(element, size, (pen) => new Painter(pen, element).paint(shapes, size, highlights));
}
