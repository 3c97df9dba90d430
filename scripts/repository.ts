/**
 * Builds links to the repository for artifacts that are published outside it. The repository's URL is not hard-coded:
 * it comes from the environment variables of GitHub Actions.
 */
import { posix } from 'node:path';

export interface Repository {
  readonly url: string;
  /** The commit that is published, so that links show the files of this version. */
  readonly commit: string;
}

/** Returns null if GITHUB_REPOSITORY is not set. */
export function readRepository(environment: NodeJS.ProcessEnv): Repository | null {
  const { GITHUB_REPOSITORY: name = '', GITHUB_SERVER_URL: server, GITHUB_SHA: commit } = environment;
  if (name === '') return null;
  if (!/^[\w-]+\/[\w.-]+$/.test(name)) {
    throw new Error(
      `GITHUB_REPOSITORY is "${name}", which is not a valid repository name. Set it to OWNER/NAME, or unset it.`,
    );
  }
  return { url: `${server || 'https://github.com'}/${name}`, commit: commit || 'HEAD' };
}

/** Returns the URL of a file or folder. For a folder, GitHub redirects from `blob` to `tree`. */
export function buildFileUrl({ url, commit }: Repository, path: string, isImage: boolean): string {
  return `${url}/${isImage ? 'raw' : 'blob'}/${commit}/${path}`;
}

/**
 * Rewrites the relative links of the Markdown page at `path`. `mapTarget` receives each link's path from the repository
 * root, and returns the new target. Anchors and code are not changed.
 */
export function rewriteLinks(
  path: string,
  page: string,
  mapTarget: (path: string, isImage: boolean) => string,
): string {
  const codeOrLink = /^ *```[\s\S]*?^ *```|`[^`\n]*`|(!\[[^\]]*)?\]\((?![a-z]+:)([^)\s#]+)(#[^)\s]*)?\)/gm;
  return page.replace(codeOrLink, (match, image: string = '', link?: string, anchor: string = '') =>
    link === undefined
      ? match
      : `${image}](${mapTarget(posix.join(posix.dirname(path), link), image !== '')}${anchor})`,
  );
}
