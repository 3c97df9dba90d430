/** Builds links that other people can open. The URL fragment encodes what the page shows. */

/** Whether the fragment refers to the user's own scenario, whose code is served only by that user's `polder lab`. */
export function isOwnScenario(fragment: string): boolean {
  return parseFields(fragment).has('own');
}

/**
 * Returns the full link for a URL fragment. The link omits the query string, which may contain the secret that grants
 * access to the local lab server.
 */
export function shareableLink(fragment: string): string {
  return fragment === '' ? '' : buildLink(fragment, location.origin + location.pathname, getPublicUrl());
}

/** Returns the lab's public URL, or null if none was configured at build time. */
export function getPublicUrl(): string | null {
  return document.querySelector<HTMLLinkElement>('link[rel=canonical]')?.href ?? null;
}

/** Returns the full link for a URL fragment. `publicUrl` is the lab's public URL, if any. */
export function buildLink(fragment: string, pageUrl: string, publicUrl: string | null): string {
  const baseUrl = publicUrl === null || isOwnScenario(fragment) ? pageUrl : publicUrl;
  const [, path] = /^#lessons\b\/?([^?]*)/.exec(fragment) ?? [];
  const viewState = path === undefined ? '' : (parseFields(fragment).get('view') ?? path);
  const [, lesson, step = '1'] = /^([\w-]+)(?:\/(\d+))?$/.exec(viewState) ?? [];
  // Link to the lesson's own HTML page, so that link previews can show its title and picture. A URL fragment would not
  // work, because servers never see it.
  return lesson === undefined ? baseUrl + fragment : new URL(`lessons/${lesson}.html#${step}`, baseUrl).href;
}

/** Whether a link points to localhost. */
export function isLocal(link: string): boolean {
  return ['127.0.0.1', 'localhost', '[::1]'].includes(new URL(link).hostname);
}

function parseFields(fragment: string): URLSearchParams {
  return new URLSearchParams(fragment.split('?')[1]);
}
