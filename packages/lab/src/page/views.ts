/**
 * The views of the page. To add a view, create a folder in `views/` and add an entry here. README.md explains how a
 * view gets its data. A view is loaded when it is first opened.
 */
import type { ComponentType } from 'preact';
import type { RunStore } from '../run/store.ts';
import type { Loss } from '../views/dare/score.ts';
import { view as dare } from '../views/dare/view.tsx';

export interface ViewProps {
  readonly run: RunStore;
}

/** What a view says about the page's run, beyond the simulator's own verdict. A saved page repeats it. */
export interface ShownRun {
  /** The injected bug, in words. */
  readonly bug?: string;
  /** For a run that goes on after a fault of the protocol, because it does not check every invariant. */
  readonly verdict?: { readonly title: string; readonly isBroken: boolean };
  /** The confirmed writes that the run has lost. */
  readonly lost?: readonly Loss[];
}

/** Every view fills the same layout slots, so that the visualization stays in place when the view changes. */
export interface View {
  /** The left column: the caption and the controls. */
  readonly Sidebar: ComponentType<ViewProps>;
  /** The main visualization. */
  readonly Stage: ComponentType<ViewProps>;
  /** The row below the sidebar and the visualization. Default: the playback controls and timeline of the simulated run. */
  readonly Footer?: ComponentType<ViewProps>;
  /** Returns null while the view does not show the page's run. Default: it shows the run, and adds nothing. */
  readonly describeRun?: (run: RunStore) => ShownRun | null;
  /** Whether the view can read all of a link's view state, which is not empty. Default: the view has no state. */
  readonly canReadState?: (viewState: string) => boolean;
}

export interface ViewEntry {
  /** The view's name in the URL fragment. */
  readonly id: string;
  readonly name: string;
  readonly load: () => View | Promise<View>;
  /** Whether the header lists the view. Unlisted views can still be opened by URL during development. */
  readonly isListed: boolean;
  /** Whether the view shows a run, either simulated by the page or loaded from a file. */
  readonly hasRun: boolean;
  /**
   * Whether the view shows a real cluster. The simulated run is then paused, and omitted from the header and the URL.
   */
  readonly isLive?: boolean;
  /** Whether the view opens the page's run in place of its own content, if that run `hasPlannedFaults`. */
  readonly opensFaultyRun?: boolean;
}

export const VIEWS: readonly ViewEntry[] = [
  { id: 'dare', name: 'Break it', load: () => dare, isListed: true, hasRun: true },
  {
    id: 'cluster',
    name: 'Cluster',
    load: async () => (await import('../views/cluster/view.tsx')).view,
    isListed: true,
    hasRun: true,
  },
  {
    id: 'lessons',
    name: 'Lessons',
    load: async () => (await import('../views/lessons/view.tsx')).view,
    isListed: true,
    hasRun: true,
  },
  {
    id: 'zoo',
    name: 'Bug zoo',
    load: async () => (await import('../views/zoo/view.tsx')).view,
    isListed: true,
    hasRun: true,
  },
  {
    id: 'runs',
    name: 'Traces',
    load: async () => (await import('../views/runs/view.tsx')).view,
    isListed: true,
    hasRun: true,
    opensFaultyRun: true,
  },
  {
    id: 'levels',
    name: 'Consistency',
    load: async () => (await import('../views/levels/view.tsx')).view,
    isListed: true,
    hasRun: false,
  },
  {
    id: 'load',
    name: 'Load',
    load: async () => (await import('../views/load/view.tsx')).view,
    isListed: true,
    hasRun: false,
  },
  {
    id: 'live',
    name: 'Live',
    load: async () => (await import('../views/live/view.tsx')).view,
    isListed: true,
    hasRun: false,
    isLive: true,
  },
];
