import { type Signal, useSignal } from '@preact/signals';
import type { RefObject } from 'preact';
import { useEffect, useRef } from 'preact/hooks';

export interface Size {
  readonly width: number;
  readonly height: number;
}

/**
 * Tracks an element's size, so that pictures can be drawn at their real size. Pass `elementRef` as that element's
 * `ref`.
 */
export function useSize(): { readonly elementRef: RefObject<HTMLDivElement | null>; readonly size: Signal<Size> } {
  const elementRef = useRef<HTMLDivElement>(null);
  const size = useSignal<Size>({ width: 0, height: 0 });
  useEffect(() => {
    const element = elementRef.current;
    if (element === null) return;
    const observer = new ResizeObserver(() => {
      size.value = { width: element.clientWidth, height: element.clientHeight };
    });
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return { elementRef, size };
}
