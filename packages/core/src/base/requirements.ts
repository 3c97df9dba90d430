/**
 * Checks that an optional peer has a version which a feature supports. The manifests accept every version of a peer,
 * because npm enforces a range even on projects that never use the feature.
 */
import { PolderError } from './error.ts';

export interface PeerPackage {
  readonly name: string;
  /** The feature that needs the package, as the subject of a sentence. */
  readonly feature: string;
  /** The supported versions, oldest first. `0.45` stands for every `0.45.x`. */
  readonly versions: readonly string[];
}

/** The `require` function of the module that imports the peer. */
interface Require {
  (path: string): { readonly version?: string };
  readonly resolve: { paths?(name: string): string[] | null };
}

/**
 * Throws `MissingPackage` if an unsupported version is installed. If no manifest is found, the check passes, because a
 * bundle or a package manager without `node_modules` may still provide the package.
 */
export function checkPeerVersion(peer: PeerPackage, require: Require): void {
  const version = findInstalledVersion(peer.name, require);
  if (version === undefined || peer.versions.some((each) => `${version}.`.startsWith(`${each}.`))) return;
  throw new PolderError('MissingPackage', describeRequirement(peer, `${version} is installed`));
}

export function missingPeerError(peer: PeerPackage, cause: unknown): PolderError {
  return new PolderError('MissingPackage', describeRequirement(peer, 'it cannot be loaded'), { cause });
}

function describeRequirement({ name, feature, versions }: PeerPackage, problem: string): string {
  const remedy = `Install it: npm install --save-exact ${name}@${versions.at(-1)}`;
  return `${feature} needs version ${versions.join(' or ')} of the package ${name}, but ${problem}. ${remedy}`;
}

/** Reads the manifest by its path, because most packages leave it out of their `exports`. */
function findInstalledVersion(name: string, require: Require): string | undefined {
  for (const folder of require.resolve.paths?.(name) ?? []) {
    try {
      return require(`${folder}/${name}/package.json`).version;
    } catch {
      // The package may be in a parent's `node_modules`.
    }
  }
  return undefined;
}
