/**
 * Draws the cluster at one point in time: the replicas in a circle (the "ring"), and their messages. It accepts any
 * `Scene`, simulated or real. A replica, link or message is clickable only if the caller passes a callback for it.
 */
import { useSignal } from '@preact/signals';
import type { JSX, SVGAttributes } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { drawOnCanvas } from '../page/drawings.ts';
import { useSize } from '../page/size.ts';
import { themeVersion } from '../page/theme.ts';
import type { Link } from '../run/recording.ts';
import type { Scene } from '../run/scene.ts';
import { createElementCache } from './element-cache.ts';
import { computeLayout, type Point } from './layout.ts';
import { drawArcs, drawMessages, type Palette, readPalette } from './messages.ts';
import { hoveredMember } from './names.tsx';
import { linksIsolating, sideOfLine } from './partition.ts';
import { Chord, Client, Partition, Replica, SideLabel } from './parts.tsx';
import { type MessageShape, type RingShapes, ringShapes } from './shapes.ts';
import { type SideLabelShape, sideLabelShapes } from './sides.ts';

export interface RingActions {
  readonly onReplicaClick?: (member: number) => void;
  readonly onLinkClick?: (link: Link) => void;
  /** Called when the user drags a line through the ring. `links` are the links that the line crosses. */
  readonly onCut?: (links: readonly Link[]) => void;
  readonly onHeal?: () => void;
  readonly onMessageClick?: (messageKey: string) => void;
}

export interface RingProps extends RingActions {
  readonly scene: Scene | null;
  /** The `messageKey` of the selected message, or empty. */
  readonly selectedMessageId?: string;
  /** Renders elements over the messages, such as `FocusTargets`. */
  readonly renderOverMessages?: (messages: readonly MessageShape[]) => JSX.Element | null;
  /**
   * Whether to label each side of a partition with its quorum status. Lessons turn the labels off, so that users must
   * work out which side has a quorum.
   */
  readonly showsSideLabels?: boolean;
}

export function Ring({
  scene,
  selectedMessageId = '',
  renderOverMessages,
  showsSideLabels = false,
  ...actions
}: RingProps): JSX.Element {
  const { elementRef, size } = useSize();
  const memberCount = scene?.members.length ?? 0;
  const hasClients = scene?.clients !== undefined;
  const hasStates = scene?.members.some(({ state }) => state !== undefined) === true;
  const layout = useMemo(
    () => computeLayout(memberCount, size.value, hasClients, hasStates),
    [memberCount, size.value, hasClients, hasStates],
  );
  const shapes = scene !== null && memberCount > 0 && size.value.width > 0 ? ringShapes(scene, layout) : null;
  const partitionBoundary = showsSideLabels ? (shapes?.partitionBoundary ?? null) : null;
  const sides = scene === null || partitionBoundary === null ? [] : sideLabelShapes(scene, layout, partitionBoundary);
  return (
    <div class="ring" ref={elementRef}>
      {shapes !== null && (
        <>
          <Drawing shapes={shapes} sides={sides} actions={actions} />
          <Messages shapes={shapes} selectedId={selectedMessageId} />
          {renderOverMessages?.(shapes.messages)}
        </>
      )}
    </div>
  );
}

/** The hit radius of a message, in pixels. */
const HIT_RADIUS = 18;
/** The distance in pixels beyond which a pointer movement counts as a drag. */
const DRAG_THRESHOLD = 12;

type Line = readonly [Point, Point];

type PointerEvents = Pick<
  SVGAttributes<SVGSVGElement>,
  'onPointerDown' | 'onPointerMove' | 'onPointerUp' | 'onPointerLeave' | 'onPointerCancel' | 'onClickCapture'
>;

/** Handles dragging a line through the ring, and clicking a message. `dragLine` is the line dragged so far. */
function usePointer(shapes: RingShapes, actions: RingActions): { dragLine: Line | null; events: PointerEvents } {
  const line = useSignal<Line | null>(null);
  const wasDragged = useRef(false);
  const dragLine =
    line.value !== null && lineLength(line.value) > DRAG_THRESHOLD && actions.onCut !== undefined ? line.value : null;
  const endDrag = (): void => {
    wasDragged.current = dragLine !== null;
    const links = dragLine === null ? [] : findCrossedLinks(shapes, dragLine);
    if (links.length > 0) actions.onCut?.(links);
    line.value = null;
  };
  /** Gives messages priority over the shapes under them, and suppresses the click that ends a drag. */
  const onClickCapture = (event: MouseEvent): void => {
    const point = eventPoint(event);
    const distanceTo = (shape: Point): number => lineLength([shape, point]);
    const [hit] = shapes.messages
      .filter((each) => distanceTo(each) < HIT_RADIUS)
      .sort((a, b) => distanceTo(a) - distanceTo(b));
    const isMessage = hit !== undefined && actions.onMessageClick !== undefined;
    if (wasDragged.current || isMessage) event.stopPropagation();
    if (isMessage && !wasDragged.current) actions.onMessageClick?.(hit.key);
    wasDragged.current = false;
  };
  const onPointerDown = (event: PointerEvent): void => {
    wasDragged.current = false;
    if (event.button === 0) line.value = [eventPoint(event), eventPoint(event)];
  };
  const onPointerMove = (event: PointerEvent): void => {
    if (line.value !== null) line.value = [line.value[0], eventPoint(event)];
  };
  // The browser cancels a touch that turns out to scroll the page.
  const onPointerCancel = (): void => void (line.value = null);
  return {
    dragLine,
    events: {
      onPointerCancel,
      onPointerDown,
      onPointerMove,
      onPointerUp: endDrag,
      onPointerLeave: endDrag,
      onClickCapture,
    },
  };
}

interface DrawingProps {
  readonly shapes: RingShapes;
  readonly sides: readonly SideLabelShape[];
  readonly actions: RingActions;
}

function Drawing({ shapes, sides, actions }: DrawingProps): JSX.Element {
  const { layout, partitionBoundary, links, replicas, clients, label } = shapes;
  const { dragLine, events } = usePointer(shapes, actions);
  const latestActions = useRef(actions);
  latestActions.current = actions;
  const [getCachedElement] = useState(createElementCache);
  const { onReplicaClick, onLinkClick, onHeal } = actions;
  return (
    <svg
      class={`cluster${layout.isNarrow ? ' narrow' : ''}${dragLine === null ? '' : ' drawing'}`}
      role="group"
      aria-label={label}
      width={layout.width}
      height={layout.height}
      {...events}
    >
      {partitionBoundary !== null &&
        getCachedElement(
          'partition',
          { boundary: partitionBoundary, isInteractive: onHeal !== undefined },
          ({ isInteractive }) => (
            <Partition
              key="partition"
              boundary={partitionBoundary}
              onHeal={isInteractive ? () => latestActions.current.onHeal?.() : undefined}
            />
          ),
        )}
      {links.map((chord) =>
        getCachedElement(
          `link ${chord.link.join()}`,
          { chord, isInteractive: onLinkClick !== undefined },
          ({ isInteractive }) => (
            <Chord
              key={chord.link.join()}
              chord={chord}
              onPress={isInteractive ? (link) => latestActions.current.onLinkClick?.(link) : undefined}
            />
          ),
        ),
      )}
      {clients.map((client) =>
        getCachedElement(`client ${client.name}`, client, () => <Client key={client.name} client={client} />),
      )}
      {replicas.map((replica) => {
        const { discRadius, haloRadius, isNarrow } = layout;
        return getCachedElement(
          `replica ${replica.id}`,
          { replica, discRadius, haloRadius, isNarrow, isInteractive: onReplicaClick !== undefined },
          ({ isInteractive }) => (
            <Replica
              key={replica.id}
              replica={replica}
              layout={layout}
              onPress={isInteractive ? (member) => latestActions.current.onReplicaClick?.(member) : undefined}
            />
          ),
        );
      })}
      {sides.map((side, i) => (
        <SideLabel key={i} side={side} />
      ))}
      {dragLine !== null && (
        <path class="cutting" d={`M${dragLine[0].x} ${dragLine[0].y}L${dragLine[1].x} ${dragLine[1].y}`} />
      )}
    </svg>
  );
}

function eventPoint(event: MouseEvent): Point {
  const { left, top } = (event.currentTarget as Element).getBoundingClientRect();
  return { x: event.clientX - left, y: event.clientY - top };
}

function lineLength([a, b]: Line): number {
  return Math.hypot(b.x - a.x, b.y - a.y);
}

function findCrossedLinks({ layout, replicas }: RingShapes, line: Line): readonly Link[] {
  const group = layout.positions.filter((position) => sideOfLine(line, position) > 0).map(({ id }) => id);
  return linksIsolating(group, replicas.length);
}

/** The canvas that shows the animated shapes: messages and timer arcs. */
function Messages({ shapes, selectedId }: { readonly shapes: RingShapes; readonly selectedId: string }): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null);
  const palette = useRef<{ readonly theme: number; readonly colours: Palette } | null>(null);
  const theme = themeVersion.value;
  const hoveredId = hoveredMember.value;
  const { width, height, isNarrow } = shapes.layout;
  // A layout effect, so that the messages are drawn in the same frame as the replicas.
  useLayoutEffect(() => {
    const element = canvas.current;
    if (element === null) return;
    if (palette.current?.theme !== theme) palette.current = { theme, colours: readPalette(element) };
    const { colours } = palette.current;
    drawOnCanvas(element, { width, height }, (context) => {
      const pen = { context, palette: colours, isNarrow };
      drawArcs(pen, shapes.arcs, shapes.layout.haloRadius, hoveredId);
      drawMessages(pen, shapes.messages, selectedId);
    });
  });
  return <canvas ref={canvas} aria-hidden="true" />;
}
