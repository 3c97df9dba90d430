/**
 * Converts a scene (the cluster's state at one instant) to the shapes to draw. The replicas are drawn in a circle (the
 * "ring"), and a network partition is drawn as a boundary between its sides.
 */
import type { Link, Membership, MessageCategory, Read } from '../run/recording.ts';
import { type InFlightMessage, isCut, nameIn, type Scene, type SceneMember, termName } from '../run/scene.ts';
import { type ClientShape, clientShapes } from './clients.ts';
import { chordEndpoints, type Layout, lerp, type Point, type ReplicaPosition } from './layout.ts';
import { fractionToEdge, getPartitionBoundary, type PartitionBoundary } from './partition.ts';

/** The style `isolated` marks a leader that cannot reach a quorum. */
export type ReplicaStyle = 'follower' | 'candidate' | 'leader' | 'isolated' | 'stopped';

/** The box that depicts one log entry. */
export interface CellShape extends Point {
  readonly width: number;
  readonly text: string;
  /** `saved` means committed, and `waiting` means uncommitted. `ellipsis` stands for entries that do not fit. */
  readonly style: 'saved' | 'waiting' | 'lost' | 'ellipsis';
}

type UnplacedCell = Omit<CellShape, keyof Point>;

export interface ReplicaShape extends ReplicaPosition {
  readonly name: string;
  readonly style: ReplicaStyle;
  readonly isByzantine: boolean;
  readonly isHighlighted: boolean;
  /** The replica's role and term, as label text. */
  readonly role: string;
  readonly term: string;
  /** One arc for each member's vote; null unless the replica is a candidate. */
  readonly votes: readonly VoteShape[] | null;
  readonly cells: readonly CellShape[];
  /** The replica's state, as lines of text below its role. */
  readonly stateLines: readonly string[];
  /** The bubble with a pending read or its response. */
  readonly read: ReadShape | null;
  readonly anchor: 'start' | 'middle' | 'end';
  readonly textX: number;
  readonly textY: number;
  readonly label: string;
  /** Tells screen readers what pressing the shape does. */
  readonly hint: string;
}

export interface ReadShape extends Point {
  readonly width: number;
  readonly height: number;
  readonly text: string;
  readonly isAnswered: boolean;
  /** The tip of the bubble's tail. `tailBaseX` is the x coordinate of the tail's base. */
  readonly tip: Point;
  readonly tailBaseX: number;
}

export interface VoteShape {
  readonly path: string;
  readonly outlinePath: string;
  readonly isGranted: boolean;
}

/** The line that depicts a network link between two replicas. */
export interface LinkShape {
  readonly link: Link;
  readonly from: Point;
  readonly to: Point;
  /** The line style: `lead` from a leader, `ask` from a candidate, and `plain` in a protocol without roles. */
  readonly lineStyle: 'lead' | 'ask' | 'cut' | 'plain';
  /** Whether the link is cut individually, rather than by a partition. */
  readonly isCut: boolean;
  readonly label: string;
  /** Tells screen readers what pressing the shape does. */
  readonly hint: string;
}

export interface MessageShape extends Point {
  readonly message: InFlightMessage;
  /** From `messageKey`. */
  readonly key: string;
  /** The end of the message's trail, relative to its position. */
  readonly trail: Point;
  readonly label: string;
  readonly category: MessageCategory;
  readonly isLost: boolean;
  /** From 0 (invisible) to 1 (opaque). */
  readonly opacity: number;
}

/** The remaining fraction of a replica's election timeout. A separate shape, because it changes in every frame. */
export interface ArcShape extends Point {
  readonly id: number;
  readonly remainingFraction: number;
}

export interface RingShapes {
  readonly layout: Layout;
  readonly partitionBoundary: PartitionBoundary | null;
  readonly links: readonly LinkShape[];
  readonly replicas: readonly ReplicaShape[];
  readonly clients: readonly ClientShape[];
  readonly arcs: readonly ArcShape[];
  readonly messages: readonly MessageShape[];
  readonly label: string;
}

/** With more labelled messages than this in flight, the labels are hidden. */
const MAX_LABELS = 8;
/** Maximum log entries shown, besides those that the caption names, and maximum characters of each. */
const MAX_LOG_CELLS = 3;
const MAX_CELL_LENGTH = 12;
/**
 * Limits on a replica's state text: the number of lines (`count`) and the characters per line (`length`). They depend
 * on the width of the picture.
 */
const STATE_TEXT_LIMITS = { wide: { count: 4, length: 24 }, narrow: { count: 2, length: 13 } } as const;
/**
 * Width in pixels for the log entries under a replica: `few` for rings of up to five replicas, and `many` for larger
 * rings.
 */
const LOG_WIDTH_BELOW = { few: 118, many: 82 } as const;
const ELLIPSIS = { text: '…', style: 'ellipsis', width: 8 } as const;
/** The width that a client occupies beside the first replica in a narrow picture. */
const CLIENT_WIDTH = 44;
/** The distance between the rows of a log that wraps before that client. */
const LOG_ROW_HEIGHT = 20;
/** Half the width of the role and term label under a replica. */
const ROLE_HALF_WIDTH = 64;
/** The height of a log entry in a narrow picture. A message's label is about as high. */
export const NARROW_CELL_HEIGHT = 18;
/** The space between two messages' labels. It also covers their borders, and errors in their estimated widths. */
const LABEL_GAP = 4;
/** Fade ranges, as fractions of a message's path. Messages fade in, because several overlap near their sender. */
const FADE_IN = { from: 0.03, to: 0.17 };
const FADE_OUT = 0.06;

export function ringShapes(scene: Scene, layout: Layout): RingShapes {
  const partitionBoundary = getPartitionBoundary(layout, scene.cuts);
  const termLabel = termName(scene);
  const replicas = scene.members.flatMap((member) => {
    const position = layout.positions[member.id - 1];
    return position === undefined
      ? []
      : [replicaShape(member, placeDescription(position, layout, partitionBoundary), termLabel, scene, layout)];
  });
  const showsLabels = scene.messagesInFlight.filter(({ label }) => label !== '').length <= MAX_LABELS;
  const allMessages = scene.messagesInFlight
    .filter(
      (message, i, all) =>
        !message.isLost || (message.category !== 'quiet' && !isSuperseded(message, all.slice(i + 1))),
    )
    .map((message) => messageShape(message, layout, partitionBoundary, showsLabels))
    .map((shape) => (coversReplicaText(shape, replicas, layout) ? { ...shape, label: '' } : shape));
  const messages = layout.isNarrow ? hideOverlappingLabels(allMessages) : allMessages;
  const links = linkShapes(scene, layout, partitionBoundary);
  const arcs = scene.members.flatMap((member): ArcShape[] => {
    const { id, timeoutFractionLeft } = member;
    const position = layout.positions[id - 1];
    if (position === undefined || timeoutFractionLeft === null || memberStyle(member) !== 'follower') return [];
    return [{ id, x: position.x, y: position.y, remainingFraction: timeoutFractionLeft }];
  });
  const clients = clientShapes(scene.clients ?? [], layout);
  return { layout, partitionBoundary, links, replicas, clients, arcs, messages, label: ringLabel(scene) };
}

/**
 * Keeps the text beside replica 1 clear of the partition boundary. The text moves to the left if the boundary separates
 * replica 1 from its right neighbour, but not from its left neighbour.
 */
export function placeDescription(
  position: ReplicaPosition,
  { positions }: Layout,
  boundary: PartitionBoundary | null,
): ReplicaPosition {
  const sideOfFirst = position.id === 1 ? boundary?.sides.find((side) => side.includes(1)) : undefined;
  return sideOfFirst?.includes(2) === false && sideOfFirst.includes(positions.length)
    ? { ...position, side: 'left' }
    : position;
}

/** Whether the message's label would hide a role or a log entry. In a narrow picture, links run through both. */
function coversReplicaText(
  { x, y, label, message }: MessageShape,
  replicas: readonly ReplicaShape[],
  { isNarrow }: Layout,
): boolean {
  if (!isNarrow || label === '' || message.isNamed === true) return false;
  const halfWidth = estimateHalfWidth(label);
  const overlaps = (cell: CellShape): boolean =>
    Math.abs(x - cell.x - cell.width / 2) < halfWidth + cell.width / 2 &&
    Math.abs(y - cell.y - NARROW_CELL_HEIGHT / 2) < NARROW_CELL_HEIGHT + 1;
  // `textY` is the baseline of the role, whose characters are about 8 pixels wide and 10 high.
  const coversRole = ({ side, role, term, textX, textY }: ReplicaShape): boolean =>
    side === 'below' &&
    role !== '' &&
    Math.abs(x - textX) < halfWidth + (role.length + term.length) * 4 &&
    Math.abs(y - textY + 5) < NARROW_CELL_HEIGHT / 2 + 5;
  return replicas.some((replica) => coversRole(replica) || replica.cells.some(overlaps));
}

/** Turns a message into a dot while its label would overlap that of an earlier message, in a narrow picture. */
function hideOverlappingLabels(messages: readonly MessageShape[]): MessageShape[] {
  const labelled: MessageShape[] = [];
  return messages.map((shape) => {
    if (shape.label === '' || shape.opacity <= 0) return shape;
    const overlaps = ({ x, y, label }: MessageShape): boolean =>
      Math.abs(x - shape.x) < estimateHalfWidth(label) + estimateHalfWidth(shape.label) + LABEL_GAP &&
      Math.abs(y - shape.y) < NARROW_CELL_HEIGHT + LABEL_GAP;
    if (labelled.some(overlaps)) return { ...shape, label: '' };
    labelled.push(shape);
    return shape;
  });
}

/** Shapes are computed without a canvas, so this estimates the width that `drawLabel` measures in a narrow picture. */
function estimateHalfWidth(label: string): number {
  return label.length * 3.3 + 7;
}

/** Whether a later message on the same link was lost too. Only the last lost message is shown. */
function isSuperseded({ from, to }: InFlightMessage, later: readonly InFlightMessage[]): boolean {
  return later.some((other) => other.isLost && other.category !== 'quiet' && other.from === from && other.to === to);
}

export function memberStyle({ up, role, hasQuorum }: SceneMember): ReplicaStyle {
  if (!up) return 'stopped';
  if (role === 'leader') return hasQuorum ? 'leader' : 'isolated';
  return role === 'follower' ? 'follower' : 'candidate';
}

const ROLES: { readonly [style in ReplicaStyle]: string } = {
  follower: 'follower',
  candidate: 'candidate',
  leader: 'leader',
  isolated: 'leader',
  stopped: 'stopped',
};

function replicaShape(
  member: SceneMember,
  position: ReplicaPosition,
  termLabel: string,
  scene: Scene,
  layout: Layout,
): ReplicaShape {
  const { name, isByzantine, log, paused, role, term, votes, read, pendingWrite } = member;
  const bubble = pendingWrite === undefined ? read && (read.answer ?? 'x?') : `${pendingWrite} waits`;
  const style = memberStyle(member);
  const { haloRadius, isNarrow } = layout;
  const { side, x, y } = position;
  const isCandidate = role === 'candidate' || role === 'precandidate';
  const clampedX =
    scene.showsTerms === true ? Math.max(ROLE_HALF_WIDTH, Math.min(layout.width - ROLE_HALF_WIDTH, x)) : x;
  const textOffsetX = haloRadius + (isNarrow ? 8 : 18);
  const textX = side === 'below' ? clampedX : side === 'right' ? x + textOffsetX : x - textOffsetX;
  // In a narrow picture, the first replica's log must end above its neighbours.
  const logOffsetY = log.length === 0 ? 0 : isNarrow ? 20 : 8;
  const textY = side === 'below' ? y + haloRadius + 15 : y + 5 - logOffsetY;
  const isRoleless = member.state !== undefined;
  const roleName = paused ? 'paused' : isRoleless && style === 'follower' ? '' : ROLES[style];
  const roleText = member.roleLabel || roleName + (isByzantine === true ? ', lies' : '');
  const { count, length } = STATE_TEXT_LIMITS[isNarrow ? 'narrow' : 'wide'];
  const termText = `${termLabel} ${term}`;
  const showsTerm = !isRoleless && (scene.showsTerms ?? !isNarrow);
  const hasClients = scene.clients !== undefined;
  const action = style === 'stopped' ? 'start' : 'stop';
  return {
    ...position,
    name,
    style,
    isByzantine: isByzantine === true,
    isHighlighted: scene.highlightedMember === member.id,
    // Between the first replica and a client, only the term fits. The replica's shape still shows its role.
    role: showsTerm && hasClients && isNarrow && side !== 'below' ? '' : roleText,
    term: showsTerm ? termText : '',
    votes: isCandidate
      ? scene.members.map((voter, i) => voteShape(position, layout, i, scene, votes.includes(voter.id)))
      : null,
    read:
      bubble === undefined
        ? null
        : readShape(bubble, pendingWrite === undefined && read?.answer !== null, position, layout),
    cells: cellShapes(log, { x: textX, y: textY + 11 }, side, layout, hasClients),
    stateLines: style === 'stopped' ? [] : (member.state ?? []).slice(0, count).map((line) => truncate(line, length)),
    anchor: side === 'below' ? 'middle' : side === 'right' ? 'start' : 'end',
    textX,
    textY,
    label: `Replica ${name}, ${isRoleless ? roleText || 'running' : `${roleText}, ${termText}`}.${describeRead(read)}`,
    hint: `Press Enter to ${action} it.`,
  };
}

function describeRead(read: Read | undefined): string {
  if (read === undefined) return '';
  return read.answer === null ? ' A client asks it for x.' : ` A client has heard from it: ${read.answer}.`;
}

/** Returns a speech bubble on the outer side of the replica, where no messages pass. */
function readShape(
  text: string,
  isAnswered: boolean,
  { x, y, angle }: ReplicaPosition,
  { discRadius, isNarrow, width: stageWidth }: Layout,
): ReadShape {
  const height = isNarrow ? 20 : 26;
  const width = Math.round(text.length * (isNarrow ? 6.8 : 7.6) + (isNarrow ? 14 : 20));
  const side = Math.sin(angle) > -0.01 ? 1 : -1;
  const tip = { x: x + side * discRadius * 0.66, y: y - discRadius * 0.72 };
  const left = side > 0 ? tip.x + 2 : tip.x - 2 - width;
  const clampedX = Math.max(0, Math.min(stageWidth - width, left));
  const tailBaseX = Math.max(clampedX + 12, Math.min(clampedX + width - 12, tip.x + side * 14));
  const top = Math.max(0, tip.y - height - 4);
  return { x: clampedX, y: top, width, height, text, isAnswered, tip, tailBaseX };
}

/** Shows the entries that the caption names, and the newest others that fit. An ellipsis stands for each gap. */
function cellShapes(
  log: SceneMember['log'],
  corner: Point,
  side: ReplicaPosition['side'],
  layout: Layout,
  hasClients: boolean,
): readonly CellShape[] {
  const { isNarrow, width, positions } = layout;
  const clientMargin = isNarrow && hasClients ? CLIENT_WIDTH : 0;
  const gap = isNarrow ? 4 : 5;
  const cellWidth = (text: string): number => Math.round(text.length * (isNarrow ? 6.6 : 7.4) + (isNarrow ? 11 : 14));
  const widthBelow = LOG_WIDTH_BELOW[positions.length > 5 ? 'many' : 'few'];
  const space = side === 'below' ? widthBelow : (side === 'right' ? width - corner.x : corner.x) - clientMargin;
  const rowWidth = (row: readonly UnplacedCell[]): number => row.reduce((sum, { width }) => sum + width + gap, -gap);
  const buildRow = (newestCount: number): UnplacedCell[] => {
    const isShown = (i: number): boolean => i >= log.length - newestCount || log[i]?.isNamed === true;
    return log.flatMap(({ text: write, label = write, isCommitted, isLost }, i): UnplacedCell | [] => {
      if (!isShown(i)) return i === 0 || isShown(i - 1) ? ELLIPSIS : [];
      const text = truncate(label, MAX_CELL_LENGTH);
      return { text, style: isLost === true ? 'lost' : isCommitted ? 'saved' : 'waiting', width: cellWidth(text) };
    });
  };
  let newestCount = MAX_LOG_CELLS;
  let cells = buildRow(newestCount);
  while (newestCount > 0 && rowWidth(cells) > space) cells = buildRow(--newestCount);
  const usedWidth = rowWidth(cells);
  const centred = Math.max(0, Math.min(width - usedWidth, corner.x - usedWidth / 2));
  let x = side === 'right' ? corner.x : side === 'left' ? corner.x - usedWidth : centred;
  // Named entries may need more room than there is beside a client. They then wrap, to stay near their own replica.
  const wraps = clientMargin > 0 && side !== 'below' && usedWidth > space;
  const rowStart = side === 'right' ? corner.x : clientMargin;
  let { y } = corner;
  if (wraps) x = rowStart;
  return cells.map((cell) => {
    if (wraps && x > rowStart && x + cell.width > rowStart + space) {
      x = rowStart;
      y += LOG_ROW_HEIGHT;
    }
    const shape = { ...cell, x, y };
    x += cell.width + gap;
    return shape;
  });
}

function truncate(text: string, maxLength: number): string {
  return text.length > maxLength ? `${text.slice(0, maxLength - 1)}…` : text;
}

/** Returns one of the arcs around a candidate. The arc is filled once the corresponding member has granted its vote. */
function voteShape(
  { x, y }: ReplicaPosition,
  { haloRadius, isNarrow }: Layout,
  i: number,
  { members }: Scene,
  isGranted: boolean,
): VoteShape {
  const sector = (2 * Math.PI) / members.length;
  const gap = isNarrow ? 0.14 : 0.1;
  const radius = haloRadius + (isNarrow ? 1 : 2);
  const arc = (inset: number): string => {
    const from = i * sector + gap + inset;
    const to = (i + 1) * sector - gap - inset;
    const point = (angle: number): string =>
      `${(x + Math.sin(angle) * radius).toFixed(1)} ${(y - Math.cos(angle) * radius).toFixed(1)}`;
    return `M${point(from)}A${radius} ${radius} 0 0 1 ${point(to)}`;
  };
  return { path: arc(0.025), outlinePath: arc(0), isGranted };
}

/**
 * Draws only the links of leaders and candidates, or all links for a protocol without roles. Cut links stay visible, so
 * that the user can heal them.
 */
function linkShapes(scene: Scene, layout: Layout, boundary: PartitionBoundary | null): LinkShape[] {
  const isRoleless = scene.members.some(({ state }) => state !== undefined);
  const senders = scene.members.filter(({ up, role }) => up && (isRoleless || role !== 'follower'));
  const side = new Set(boundary?.sides[0]);
  const crossesPartition = (a: number, b: number): boolean => side.has(a) !== side.has(b);
  const links = senders.flatMap(({ id, role, membership }) =>
    scene.members
      .filter(
        (other) => other.id !== id && other.up && !crossesPartition(id, other.id) && isMember(other.id, membership),
      )
      .filter((other) => !isRoleless || id < other.id)
      .map((other) => ({
        link: [id, other.id] as Link,
        lineStyle: isRoleless ? ('plain' as const) : role === 'leader' ? ('lead' as const) : ('ask' as const),
      })),
  );
  const drawnLinks = new Set(links.map(({ link }) => link.join()));
  const cuts = scene.cuts
    .filter((link) => !crossesPartition(link[0], link[1]) && !drawnLinks.has(link.join()))
    .map((link) => ({ link, lineStyle: 'cut' as const }));
  return [...links, ...cuts].map(({ link, lineStyle }) => {
    const [from, to] = chordEndpoints(layout, ...link);
    const cut = isCut(scene.cuts, ...link);
    const direction = `from ${nameIn(scene, link[0])} to ${nameIn(scene, link[1])}`;
    const label = cut ? `The link ${direction} is cut.` : `Link ${direction}.`;
    return { link, from, to, lineStyle, isCut: cut, label, hint: `Press Enter to ${cut ? 'heal' : 'cut'} it.` };
  });
}

function isMember(id: number, membership: Membership | null | undefined): boolean {
  if (membership === null || membership === undefined) return true;
  return membership.learners.includes(id) || membership.voters.some((group) => group.includes(id));
}

function messageShape(
  message: InFlightMessage,
  layout: Layout,
  boundary: PartitionBoundary | null,
  showsLabels: boolean,
): MessageShape {
  const { from, to, isLost, progress, category, label } = message;
  const [start, end] = chordEndpoints(layout, from, to);
  // Scale a lost message's path to end at the partition boundary. The simulator does not know where that is drawn.
  const boundaryScale =
    message.lost !== null && boundary !== null ? fractionToEdge(boundary, start, end) / message.lost.progress : 1;
  const length = Math.max(1, Math.hypot(end.x - start.x, end.y - start.y));
  // A label needs some space before the boundary.
  const space = boundaryScale === 1 || label === '' ? 0 : (layout.isNarrow ? 10 : 18) / length;
  const point = lerp(start, end, Math.max(0, Math.min(1, progress * boundaryScale - space)));
  const direction = { x: (end.x - start.x) / length, y: (end.y - start.y) / length };
  // Messages keep to the left, so that those in opposite directions do not overlap.
  const offset = layout.isNarrow ? 2.5 : 4;
  // A lost message keeps a trail back to its sender.
  const trail = isLost ? progress * boundaryScale * length : Math.min(progress * length, layout.isNarrow ? 26 : 46);
  return {
    message,
    key: messageKey(message),
    x: point.x + direction.y * offset,
    y: point.y - direction.x * offset,
    trail: { x: -direction.x * trail, y: -direction.y * trail },
    label: showsLabels ? label : '',
    category,
    isLost,
    opacity: isLost
      ? 1
      : Math.min(1, (progress - FADE_IN.from) / (FADE_IN.to - FADE_IN.from), (1 - progress) / FADE_OUT),
  };
}

/** Names one copy of a message, for the selection. */
export function messageKey({ id, copyIndex }: InFlightMessage): string {
  return copyIndex === 0 ? `${id}` : `${id}.${copyIndex}`;
}

function ringLabel({ members, cuts }: Scene): string {
  const leaders = members.filter(({ up, role }) => up && role === 'leader').map(({ name }) => name);
  const stopped = members.filter(({ up }) => !up).map(({ name }) => name);
  const isRoleless = members.some(({ state }) => state !== undefined);
  const sentences = [
    `${members.length} replicas in a ring.`,
    isRoleless && leaders.length === 0
      ? ''
      : leaders.length === 0
        ? 'Nobody leads.'
        : `${leaders.join(' and ')} ${leaders.length === 1 ? 'leads' : 'lead'}.`,
    stopped.length === 0 ? '' : `${stopped.join(', ')} stopped.`,
    cuts.length === 0 ? '' : 'The network is cut.',
  ];
  return sentences.filter((each) => each !== '').join(' ');
}
