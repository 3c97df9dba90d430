import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { useSize } from '../../../../page/size.ts';
import { memberName } from '../../../../run/scene.ts';
import type { Stage } from '../pictures.ts';
import { type SortOrder, sortLog } from './log.ts';
import type { Frame } from './recording.ts';
import { type DiagramShapes, diagramShapes, type EventShape, formatTimestamp } from './shapes.ts';
import './clocks.css';

export const stage: Stage<'clocks'> = { Picture, frameMs: 1_000 };

function Picture({ frame }: { readonly frame: Frame }): JSX.Element {
  const { elementRef, size } = useSize();
  const { width, height } = size.value;
  return (
    <div class="picture clocks">
      <div class="lanes" ref={elementRef}>
        {width > 0 && <Diagram shapes={diagramShapes(frame, size.value)} width={width} height={height} />}
      </div>
      {frame.sortedBy === null ? (
        <>
          <Messages frame={frame} />
          <EventTable frame={frame} />
        </>
      ) : (
        <Log key={`${frame.sortedBy} ${frame.clock}`} frame={frame} sortedBy={frame.sortedBy} />
      )}
    </div>
  );
}

interface DiagramProps {
  readonly shapes: DiagramShapes;
  readonly width: number;
  readonly height: number;
}

function Diagram({ shapes: { lanes, messages, events, left }, width, height }: DiagramProps): JSX.Element {
  return (
    <svg width={width} height={height} aria-hidden="true">
      {lanes.map(({ y, name }) => (
        <g key={name}>
          <path class="lane" d={`M${left} ${y}H${width}`} />
          <circle class="computer" cx={left} cy={y} r="16" />
          <text class="computer-name" x={left} y={y + 5.5} text-anchor="middle">
            {name}
          </text>
        </g>
      ))}
      {messages.map(({ path, isFaded }) => (
        <path key={path} class={isFaded ? 'sent faded' : 'sent'} d={path} />
      ))}
      {events.map((event, i) => (
        <Event key={i} event={event} />
      ))}
    </svg>
  );
}

function Event({
  event: { x, y, textX, textY, timeX, timeY, text, time, width, appearance },
}: {
  readonly event: EventShape;
}): JSX.Element {
  return (
    <g class={`event ${appearance}`}>
      <circle class="dot" cx={x} cy={y} r="7" />
      <text class="what" x={textX} y={textY + 5} text-anchor="middle">
        {text}
      </text>
      <rect class="time-box" x={timeX - width / 2} y={timeY - 11} width={width} height="22" rx="4" />
      <text class="time-text" x={timeX} y={timeY + 4.5} text-anchor="middle">
        {time}
      </text>
    </g>
  );
}

/** The log's timestamp columns, one per kind of clock. They are shown up to and including `frame.clock`. */
const COLUMNS = [
  ['wall', 'time'],
  ['lamport', 'Lamport'],
  ['vector', 'vector'],
] as const;
const VERBS = { event: 'makes a', send: 'sends', receive: 'gets' } as const;

/** The merged log. The user can re-sort it, and that choice lasts until the lesson sets another sort order. */
function Log({ frame, sortedBy }: { readonly frame: Frame; readonly sortedBy: SortOrder }): JSX.Element {
  const [sortColumn, setSortColumn] = useState(sortedBy);
  const columns = COLUMNS.slice(0, COLUMNS.findIndex(([clock]) => clock === frame.clock) + 1);
  const rowClass = (index: number): string => {
    if (frame.highlightedIndexes.includes(index)) return 'is-highlighted';
    if (frame.causalHistory.length === 0) return '';
    return frame.causalHistory.includes(index) ? 'in-history' : 'faded';
  };
  return (
    <div class="joined">
      <table aria-label="The logs of all three computers">
        <thead>
          <tr>
            {[['computer', 'computer'] as const, ...columns].map(([column, name]) => (
              <th key={column} scope="col" aria-sort={column === sortColumn ? 'ascending' : undefined}>
                {column === 'vector' ? (
                  name
                ) : (
                  <button type="button" aria-label={`Sort by ${name}`} onClick={() => setSortColumn(column)}>
                    {name}
                    {column === sortColumn && '↓'}
                  </button>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {sortLog(frame, sortColumn).map(({ event, index, precedesCause }) => (
            <tr key={index} class={rowClass(index)}>
              <td>
                <b>{memberName(event.computer)}</b> {VERBS[event.type]} {event.text}
                {precedesCause && <em>too early</em>}
              </td>
              {columns.map(([clock]) => (
                <td key={clock}>{formatTimestamp(event, clock)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** The messages, sorted by the current clock's timestamps. */
function Messages({ frame: { events, clock, hidesLastTimestamp } }: { readonly frame: Frame }): JSX.Element {
  const sendEvents = events.filter(({ type }) => type === 'send');
  const showsSortedList = clock !== 'vector' && sendEvents.length > 1 && !hidesLastTimestamp;
  const sortedSendEvents = sendEvents.toSorted((a, b) =>
    clock === 'wall' ? a.wallTime.localeCompare(b.wallTime) : a.lamport - b.lamport,
  );
  return (
    <p class="sorted">
      {showsSortedList && (
        <>
          Sorted by these times:
          {sortedSendEvents.map((event) => (
            <span key={event.text}>
              {event.text} <small>{formatTimestamp(event, clock)}</small>
            </span>
          ))}
        </>
      )}
    </p>
  );
}

/** The diagram as a table, for screen readers. */
function EventTable({ frame: { events, clock, hidesLastTimestamp } }: { readonly frame: Frame }): JSX.Element {
  return (
    <table class="unseen">
      <caption>Events, in the order in which they happen</caption>
      <tbody>
        {events.map((event, i) => (
          <tr key={i}>
            <th scope="row">{memberName(event.computer)}</th>
            <td>
              {event.type === 'event' ? '' : `${event.type}s`} {event.text}
            </td>
            <td>
              {hidesLastTimestamp && i === events.length - 1 ? 'time not known yet' : formatTimestamp(event, clock)}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
