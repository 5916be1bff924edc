/**
 * Checks at start-up that the private parts of libp2p that Grapevine patches still exist. Without this check, an
 * incompatible library version would let peers connect but exchange no data.
 */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/** Repeats the versions in package.json, which a build does not include. `test/host/library` checks that they match. */
export const supportedVersions = {
  '@chainsafe/libp2p-gossipsub': 'npm:@libp2p/gossipsub@17.1.1',
  '@libp2p/circuit-relay-v2': '4.2.13',
  '@libp2p/noise': '17.0.3',
  '@libp2p/utils': '7.4.1',
  '@libp2p/websockets': '10.1.21',
  '@libp2p/yamux': '8.0.3',
  libp2p: '3.3.11',
}

export type Library = keyof typeof supportedVersions

export class LibraryError extends Error {
  constructor(library: Library, lacks: string, cause?: unknown) {
    const wanted = supportedVersions[library]
    super(
      `${library} is here in version ${versionOf(library)}, which ${lacks}: Grapevine needs ${wanted}, install that (npm install ${library}@${wanted})`,
      { cause },
    )
  }
}

/** Throws `LibraryError` unless `whole` has every property in `parts`. A part may be a dotted path, such as `a.b`. */
export function requireParts(library: Library, whole: object, parts: readonly string[]): void {
  for (const part of parts) {
    let found: unknown = whole
    for (const name of part.split('.')) found = (found as Record<string, unknown> | null | undefined)?.[name]
    if (found === undefined) throw new LibraryError(library, `lacks \`${part}\``)
  }
}

function versionOf(library: Library): string {
  try {
    const entry = fileURLToPath(import.meta.resolve(library))
    const folder = entry.slice(0, entry.lastIndexOf(library) + library.length)
    return JSON.parse(readFileSync(`${folder}/package.json`, 'utf8')).version
  } catch {
    // The version only adds to the text of another error.
    return 'unknown'
  }
}
