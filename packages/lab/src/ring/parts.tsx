/** The static parts of the cluster diagram: replicas, links, and the partition boundary. */
import type { JSX } from 'preact';
import type { Link } from '../run/recording.ts';
import type { ClientShape } from './clients.ts';
import type { Layout, Point } from './layout.ts';
import { hoveredMember } from './names.tsx';
import type { PartitionBoundary } from './partition.ts';
import { type LinkShape, NARROW_CELL_HEIGHT, type ReadShape, type ReplicaShape } from './shapes.ts';
import type { SideLabelShape } from './sides.ts';

const MIN_FONT_SIZE = 12;

/** Returns the attributes that make a shape an accessible button, or a labelled image if it has no handler. */
function buttonProps(label: string, hint: string, onPress: (() => void) | undefined) {
  if (onPress === undefined) return { role: 'img', 'aria-label': label } as const;
  return {
    role: 'button',
    // Lower case on purpose: SVG attribute names are case-sensitive.
    tabindex: 0,
    'aria-label': `${label} ${hint}`,
    onClick: onPress,
    onKeyDown: (event: KeyboardEvent) => {
      if (event.key !== 'Enter' && event.key !== ' ') return;
      event.preventDefault();
      if (!event.repeat) onPress();
    },
  } as const;
}

export interface ReplicaProps {
  readonly replica: ReplicaShape;
  readonly layout: Layout;
  readonly onPress: ((member: number) => void) | undefined;
}

export function Replica({ replica, layout, onPress }: ReplicaProps): JSX.Element {
  const { id, x, y, name, style, isByzantine, votes, label, hint, read } = replica;
  const { discRadius, haloRadius, isNarrow } = layout;
  const { text, fontSize } = fitName(name, discRadius);
  const isDim = hoveredMember.value !== 0 && hoveredMember.value !== id;
  return (
    <g class={`replica ${style}${isDim ? ' dim' : ''}${replica.isHighlighted ? ' marked' : ''}`}>
      <g class="press" {...buttonProps(label, hint, onPress && (() => onPress(id)))}>
        <circle class="reach" cx={x} cy={y} r={haloRadius + 4} />
        {(style === 'leader' || style === 'isolated') && <circle class="halo" cx={x} cy={y} r={haloRadius} />}
        {style === 'follower' && <circle class="track" cx={x} cy={y} r={haloRadius} />}
        {votes?.map(({ path, outlinePath, isGranted }, i) => (
          <g key={i}>
            {isGranted && <path class="vote rim" stroke-width={isNarrow ? 6 : 8} d={outlinePath} />}
            <path class={isGranted ? 'vote granted' : 'vote'} stroke-width={isNarrow ? 3.5 : 5} d={path} />
          </g>
        ))}
        <circle class="disc" cx={x} cy={y} r={discRadius} />
        <text class="name" x={x} y={y + fontSize * 0.36} font-size={fontSize} text-anchor="middle">
          {text}
        </text>
        {(style === 'stopped' || isByzantine) && (
          <Badge
            x={x + discRadius * 0.72}
            y={y + discRadius * 0.72}
            radius={isNarrow ? 8 : 11}
            icon={isByzantine ? 'not equal' : 'cross'}
          />
        )}
      </g>
      <ReplicaDetails replica={replica} isNarrow={isNarrow} />
      {read !== null && <Bubble read={read} />}
    </g>
  );
}

/** Shrinks a real member's name to its disc. A name that is still too long keeps its end, where names tend to differ. */
function fitName(name: string, discRadius: number): { text: string; fontSize: number } {
  // A character is about 0.6 of the font size wide, and the name may take 0.9 of the diameter.
  const lengthTimesSize = 3 * discRadius;
  const maxLength = Math.floor(lengthTimesSize / MIN_FONT_SIZE);
  const text = name.length > maxLength ? `…${name.slice(1 - maxLength)}` : name;
  return { text, fontSize: Math.min(discRadius * 0.55, lengthTimesSize / text.length) };
}

/** The bubble with a pending read or its response. */
function Bubble({ read }: { readonly read: ReadShape }): JSX.Element {
  const { x, y, width, height, text, isAnswered, tip, tailBaseX } = read;
  return (
    <g class={isAnswered ? 'bubble answered' : 'bubble'} aria-hidden="true">
      <rect x={x} y={y} width={width} height={height} rx={height / 2} />
      <path d={`M${tailBaseX - 4.5} ${y + height - 1}L${tip.x} ${tip.y + 4}L${tailBaseX + 4.5} ${y + height - 1}`} />
      <text x={x + width / 2} y={y + height / 2 + 4.5} text-anchor="middle">
        {text}
      </text>
    </g>
  );
}

export function Client({ client }: { readonly client: ClientShape }): JSX.Element {
  const { x, y, halfWidth, name, bubbleStyle, bubble, connectorPath, label } = client;
  return (
    <g class={`client ${bubbleStyle}`} role="img" aria-label={label}>
      {connectorPath !== '' && <path class="talk" d={connectorPath} />}
      <rect
        class="person"
        x={x - halfWidth}
        y={y - halfWidth}
        width={2 * halfWidth}
        height={2 * halfWidth}
        rx={halfWidth / 2}
      />
      <text x={x} y={y + 5} text-anchor="middle">
        {name}
      </text>
      {bubble !== null && (
        <g class="says">
          <rect x={bubble.x} y={bubble.y} width={bubble.width} height={bubble.height} rx={bubble.height / 2} />
          <path d={`M${x - 5} ${bubble.y + bubble.height - 1}l5 8l5 -8`} />
          <text x={bubble.x + bubble.width / 2} y={bubble.y + bubble.height / 2 + 4.5} text-anchor="middle">
            {bubble.text}
          </text>
        </g>
      )}
    </g>
  );
}

function ReplicaDetails({
  replica,
  isNarrow,
}: {
  readonly replica: ReplicaShape;
  readonly isNarrow: boolean;
}): JSX.Element {
  const { textX, textY, anchor, role, term, cells, stateLines } = replica;
  const height = isNarrow ? NARROW_CELL_HEIGHT : 25;
  const lineHeight = isNarrow ? 15 : 19;
  // Text that is placed to the left or right of a replica is centred vertically.
  const rows = stateLines.length + (role === '' ? 0 : 1);
  const top = anchor === 'middle' ? textY : textY - ((rows - 1) * lineHeight) / 2;
  // A cut can pass anywhere beside a replica, so the lines of its state lie on a ground of their own.
  const groundWidth = Math.max(0, ...stateLines.map(({ length }) => length * lineHeight * 0.42 + 8));
  const groundX =
    anchor === 'middle' ? textX - groundWidth / 2 : anchor === 'end' ? textX + 4 - groundWidth : textX - 4;
  return (
    <g aria-hidden="true">
      {groundWidth > 0 && (
        <rect
          class="state-ground"
          x={groundX}
          y={top - lineHeight}
          width={groundWidth}
          height={rows * lineHeight + 8}
          rx="6"
        />
      )}
      <text class="role" x={textX} y={stateLines.length === 0 ? textY : top} text-anchor={anchor}>
        {role}
        {term !== '' && (
          <tspan class="sub" dx="7">
            {term}
          </tspan>
        )}
      </text>
      {stateLines.map((line, i) => (
        <text
          key={i}
          class="line-of-state"
          x={textX}
          y={top + (i + rows - stateLines.length) * lineHeight}
          text-anchor={anchor}
        >
          {line}
        </text>
      ))}
      {cells.map(({ x, y, width, text, style }, i) => (
        <g key={i} class={`cell ${style}`}>
          {style !== 'ellipsis' && <rect x={x} y={y - (isNarrow ? 6 : 0)} width={width} height={height} rx="4" />}
          <text x={x + width / 2} y={y + (isNarrow ? 7.5 : 17.2)} text-anchor="middle">
            {text}
          </text>
        </g>
      ))}
    </g>
  );
}

interface BadgeProps extends Point {
  readonly radius: number;
  /** A cross marks a stopped replica, and ≠ marks an equivocating replica. */
  readonly icon: 'cross' | 'not equal';
}

function Badge({ x, y, radius, icon }: BadgeProps): JSX.Element {
  const arm = radius * 0.38;
  const cross = `M${-arm} ${-arm}L${arm} ${arm}M${arm} ${-arm}L${-arm} ${arm}`;
  const notEqual = `M${-arm * 1.2} ${-arm * 0.6}H${arm * 1.2}M${-arm * 1.2} ${arm * 0.6}H${arm * 1.2}M${arm * 0.7} ${-arm * 1.4}L${-arm * 0.7} ${arm * 1.4}`;
  return (
    <g transform={`translate(${x} ${y})`}>
      <circle class="badge" r={radius} />
      <path class="badge-x" d={icon === 'cross' ? cross : notEqual} />
    </g>
  );
}

export interface ChordProps {
  readonly chord: LinkShape;
  readonly onPress: ((link: Link) => void) | undefined;
}

/** The network link between two replicas, drawn as a chord of the ring. */
export function Chord({ chord, onPress }: ChordProps): JSX.Element {
  const { link, from, to, lineStyle, isCut, label, hint } = chord;
  const line = `M${from.x.toFixed(1)} ${from.y.toFixed(1)}L${to.x.toFixed(1)} ${to.y.toFixed(1)}`;
  return (
    <g
      class={`chord ${lineStyle}${isCut ? ' is-cut' : ''}`}
      {...buttonProps(label, hint, onPress && (() => onPress(link)))}
    >
      <path class="reach" d={line} />
      <path class="line" d={line} />
      {isCut && <CutMarker from={from} to={to} />}
    </g>
  );
}

/** Marks an individually cut link with a short bar near its receiving end. The bar is styled like `Partition`. */
function CutMarker({ from, to }: { readonly from: Point; readonly to: Point }): JSX.Element {
  const x = from.x + (to.x - from.x) * 0.62;
  const y = from.y + (to.y - from.y) * 0.62;
  const degrees = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI;
  return (
    <g transform={`translate(${x.toFixed(1)} ${y.toFixed(1)}) rotate(${degrees.toFixed(1)})`}>
      <rect class="canal-bed" x="-9" y="-22" width="18" height="44" rx="4" />
      <path class="ripple" d="M-4 -12q2 -3 4 0t4 0M-4 0q2 -3 4 0t4 0M-4 12q2 -3 4 0t4 0" />
    </g>
  );
}

/** The label of one side of a network partition. */
export function SideLabel({ side: { x, y, lines, hasQuorum } }: { readonly side: SideLabelShape }): JSX.Element {
  const width = Math.max(...lines.map(({ length }) => length)) * (lines.length > 1 ? 6.6 : 7.4) + 16;
  const height = lines.length > 1 ? 34 : 28;
  return (
    <g class={hasQuorum ? 'side goes-on' : 'side'}>
      <rect x={x - width / 2} y={y - height / 2} width={width} height={height} rx="7" />
      {lines.map((line, i) => (
        <text key={line} x={x} y={y + 4.5 + (i - (lines.length - 1) / 2) * 14} text-anchor="middle">
          {line}
        </text>
      ))}
    </g>
  );
}

/** The boundary between the sides of a network partition, drawn as a canal with ripples. */
export function Partition({
  boundary,
  onHeal,
}: {
  readonly boundary: PartitionBoundary;
  readonly onHeal: (() => void) | undefined;
}): JSX.Element {
  return (
    <g class="partition" {...buttonProps('The network is cut.', 'Press Enter to heal it.', onHeal)}>
      <path class="partition-edge" stroke-width={boundary.width + 3} d={boundary.path} />
      <path class="bed" stroke-width={boundary.width} d={boundary.path} />
      {boundary.ripples.map(({ x, y }) => (
        <path key={`${x} ${y}`} class="ripple" d={`M${(x - 9).toFixed(1)} ${y.toFixed(1)}q4.5 -5 9 0t9 0`} />
      ))}
    </g>
  );
}
