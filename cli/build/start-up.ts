/** Shapes the bundle, so that an embedded peer starts in a third of the CPU time, with a sixth less memory. */
import { join } from 'node:path'
import type { ChunkingContext, CodeSplittingGroup, Plugin } from 'rolldown'

/** A peer's modules form three files, so that a command or a client loads only the first or the first two. */
const layers = {
  base: ['node/index.ts', 'cli/program.ts'],
  connect: ['node/client/client.ts'],
  embed: ['node/create.ts'],
}

/** Left alone, the bundler makes a file for each combination of entry points, and a peer loads 80 of them. */
export function peerChunks(root: string): CodeSplittingGroup[] {
  return Object.entries(layers).map(([name, entries]) => {
    let modules: Set<string>[] | undefined
    return {
      debugName: name,
      name(id, context) {
        modules ??= [entries, layers.embed].map((each) => importedBy(root, each, context))
        return modules.every((set) => set.has(id)) ? name : null
      },
    }
  })
}

function importedBy(root: string, entries: readonly string[], context: ChunkingContext): Set<string> {
  const found = new Set(entries.map((entry) => join(root, entry)))
  for (const id of found) for (const imported of context.getModuleInfo(id)?.importedIds ?? []) found.add(imported)
  return found
}

const unusedByNoise: Record<string, string> = {
  '@chainsafe/as-sha256': 'export const digest = undefined',
  '@chainsafe/as-chacha20poly1305': 'export function newInstance() {}\nexport class ChaCha20Poly1305 {}',
}

/**
 * @libp2p/noise compiles two WebAssembly libraries when it loads. It hashes with node:crypto, and we replace its
 * cipher, so it calls neither. If a later version did, the self-test would fail at every start.
 */
export const withoutUnusedCiphers: Plugin = {
  name: 'without-unused-ciphers',
  resolveId: {
    filter: { id: /^@chainsafe\/as-/ },
    handler: (id, importer = '') => (id in unusedByNoise && /@libp2p.noise/.test(importer) ? `\0${id}` : null),
  },
  load: { filter: { id: /^\0@chainsafe/ }, handler: (id) => unusedByNoise[id.slice(1)] },
}
