/** Links that other people can open. */

/** Whether the address shows a scenario of one's own, whose code only the user's own `polder lab` has. */
export function isOwn(address: string): boolean {
  return fieldsOf(address).has('own');
}

/** Returns the whole link to an address of the page. It leaves out the query, which can have the secret of the page's server. */
export function linkForOthers(address: string): string {
  return address === '' ? '' : linkTo(address, location.origin + location.pathname, publicAddress());
}

/** Returns where the lab is published, if the build knew that. */
export function publicAddress(): string | null {
  return document.querySelector<HTMLLinkElement>('link[rel=canonical]')?.href ?? null;
}

/** `here`: where this page is. `published`: where its public copy is, if the build knew that. */
export function linkTo(address: string, here: string, published: string | null): string {
  const home = published === null || isOwn(address) ? here : published;
  const [, path] = /^#lessons\b\/?([^?]*)/.exec(address) ?? [];
  const viewState = path === undefined ? '' : (fieldsOf(address).get('view') ?? path);
  const [, lesson, step = '1'] = /^([\w-]+)(?:\/(\d+))?$/.exec(viewState) ?? [];
  // No server sees a fragment, so only the lesson's own page can give a link the lesson's title and picture.
  return lesson === undefined ? home + address : new URL(`lessons/${lesson}.html#${step}`, home).href;
}

/** Whether a link leads to the computer on which it is opened. */
export function isLocal(link: string): boolean {
  return ['127.0.0.1', 'localhost', '[::1]'].includes(new URL(link).hostname);
}

function fieldsOf(address: string): URLSearchParams {
  return new URLSearchParams(address.split('?')[1]);
}
