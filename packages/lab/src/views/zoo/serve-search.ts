import type { SearchRequest, SearchResponse } from './search.ts';

/** Makes this Web Worker send one response per search request. */
export function serveSearch(handleRequest: (request: SearchRequest) => Promise<SearchResponse>): void {
  onmessage = async ({ data }: MessageEvent<SearchRequest>): Promise<void> => {
    try {
      postMessage(await handleRequest(data));
    } catch (error) {
      // An unhandled rejection does not reach the page's `worker.onerror`, so rethrow outside the promise.
      setTimeout(() => {
        throw error;
      });
    }
  };
}
