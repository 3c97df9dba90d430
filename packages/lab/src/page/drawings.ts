/** Remembers how each canvas was drawn, so that the SVG export can replay the drawing as vector shapes. */
import type { Size } from './size.ts';

/** The subset of the canvas API that drawings may use. The SVG export implements the same subset. */
export type DrawingContext = Pick<
  CanvasRenderingContext2D,
  | 'fillStyle'
  | 'strokeStyle'
  | 'lineWidth'
  | 'lineCap'
  | 'globalAlpha'
  | 'font'
  | 'textAlign'
  | 'textBaseline'
  | 'save'
  | 'restore'
  | 'translate'
  | 'beginPath'
  | 'moveTo'
  | 'lineTo'
  | 'arc'
  | 'rect'
  | 'roundRect'
  | 'fill'
  | 'stroke'
  | 'clip'
  | 'fillRect'
  | 'fillText'
  | 'measureText'
  | 'setLineDash'
>;

export type Drawing = (context: DrawingContext) => void;

const drawings = new WeakMap<HTMLCanvasElement, Drawing>();

/** Draws on the whole canvas, at the screen's pixel ratio. */
export function drawOnCanvas(canvas: HTMLCanvasElement, { width, height }: Size, drawing: Drawing): void {
  const context = canvas.getContext('2d');
  if (context === null) return;
  const scale = devicePixelRatio;
  if (canvas.width !== Math.round(width * scale)) canvas.width = Math.round(width * scale);
  if (canvas.height !== Math.round(height * scale)) canvas.height = Math.round(height * scale);
  context.setTransform(scale, 0, 0, scale, 0, 0);
  context.clearRect(0, 0, width, height);
  drawings.set(canvas, drawing);
  drawing(context);
}

export function getDrawing(canvas: HTMLCanvasElement): Drawing | null {
  return drawings.get(canvas) ?? null;
}
