/** Draws a history with its verdict and faults, as terminal text or as an HTML page. */

export type {
  DrawnOperation,
  DrawnStory,
  DrawnViolation,
  FaultKind,
  FaultSpan,
  HistoryDrawing,
  LeaderSpan,
} from './history-drawing.ts';
export { drawHtml } from './html.ts';
export {
  type DrawnMessage,
  drawSpaceTimeSvg,
  drawSpaceTimeText,
  type MemberChange,
  type MemberState,
  type SpaceTimeDrawing,
  type SpaceTimeText,
} from './space-time.ts';
export { drawText, type TextDrawing } from './text.ts';
