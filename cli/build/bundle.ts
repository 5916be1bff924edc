/**
 * Bundles our programs with the libraries they use, because a peer would spend most of its start on finding and reading
 * a thousand modules. The `dependencies` of package.json stay outside: they are native, read files beside their code,
 * or are shared with programs of the user.
 */
import { hash } from 'node:crypto'
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { type OutputAsset, type OutputChunk, type Plugin, rolldown } from 'rolldown'
import { peerChunks, withoutUnusedCiphers } from './start-up.ts'

export const root = join(import.meta.dirname, '../..')
/** What users import. */
export const doors = [
  'node/index',
  'node/sqs',
  'node/amqp',
  'node/kafka',
  'node/stomp',
  'node/openwire',
  'node/mqtt',
  'node/schema-registry',
  'node/pulsar',
  'node/pulsar-admin',
  'node/testing',
  'sim/index',
]
/** What runs in a process of its own. */
const programs = ['cli/main', 'sim/child', 'sim/real/chaos/route']
const { dependencies, optionalDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const outside = Object.keys({ ...dependencies, ...optionalDependencies })

const keptMs = 86_400_000

export type Files = readonly (OutputChunk | OutputAsset)[]

export interface Place {
  /** Where the files will be. */
  folder: string
  /** Code that reads files beside itself finds them as if it were still in `node/`, `cli/` or `sim/` of this folder. */
  home: string
  /** The extension of our modules in `home`. */
  extension: '.ts' | '.js'
}

/** `react-devtools-core` is for those who develop `ink`. */
export function isOutside(id: string): boolean {
  return [...outside, 'react-devtools-core'].some((name) => id === name || id.startsWith(`${name}/`))
}

/** `sourcemap`: lets `node --enable-source-maps` name our files and lines in stack traces. */
export async function bundle(place: Place, { sourcemap = false, plugins = [] as Plugin[] } = {}): Promise<Files> {
  const build = await rolldown({
    cwd: root,
    input: Object.fromEntries([...doors, ...programs].map((name) => [name, join(root, `${name}.ts`)])),
    platform: 'node',
    external: isOutside,
    // The main entry of this part of Kafka's client reads a file beside its code.
    resolve: {
      alias: { '@platformatic/wasm-utils': join(root, 'node_modules/@platformatic/wasm-utils/dist/bundled.js') },
    },
    plugins: [keepPlaces(place), withoutUnusedCiphers, ...plugins],
    logLevel: 'warn',
  })
  const { output } = await build.generate({
    format: 'esm',
    chunkFileNames: 'shared/[name].js',
    codeSplitting: { groups: peerChunks(root) },
    // One non-ASCII character makes V8 keep a whole file with two bytes for each character.
    charset: 'ascii',
    comments: { jsdoc: false },
    // Libraries look at the names of classes.
    keepNames: true,
    sourcemap,
    sourcemapExcludeSources: true,
  })
  await build.close()
  return output
}

function keepPlaces({ folder, home, extension }: Place): Plugin {
  return {
    name: 'keep-places',
    transform(code, id) {
      const path = relative(root, id).replaceAll('\\', '/')
      if (!/^(node|cli|sim)\/.*\.ts$/.test(path)) return undefined
      const file = path.replace(/\.ts$/, extension)
      return { code: code.replace(/\bimport\.meta\.(url|dirname)\b/g, `$&.of("${file}")`), map: null }
    },
    // Only now it is known which file the code is in.
    renderChunk(code, { fileName }) {
      const from = dirname(join(folder, fileName))
      const pathTo = (file: string) => relative(from, join(home, file)).replaceAll('\\', '/')
      const placed = code.replace(/import\.meta\.(url|dirname)\.of\("(.*?)"\)/g, (_, what, file) =>
        what === 'url'
          ? `new URL("${pathTo(file)}", import.meta.url).href`
          : `(import.meta.dirname + "/${pathTo(dirname(file))}")`,
      )
      return { code: placed, map: null }
    },
  }
}

export function writeFiles(files: Files, folder: string): void {
  for (const file of files) {
    const path = join(folder, file.fileName)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, file.type === 'chunk' ? file.code : file.source)
  }
}

/** `up` makes V8 optimise early. A test's peer lives for seconds, and would spend a fifth of its CPU time on that. */
const optimiseLate: Plugin = {
  name: 'optimise-late',
  renderChunk: (code, { name }) =>
    name === 'cli/main' ? code.replace(/(for-maglev|after-ic-update)=\d+/g, '$1=1000') : null,
}

const shortLifeFlags = '--semi-space-growth-factor=32 --no-parallel-scavenge --invocation-count-for-maglev=5000'

/** A test's command lives for half a second. With fewer collections and less optimising, it costs a sixth less. */
const startCheaply: Plugin = {
  name: 'start-cheaply',
  renderChunk(code, { name }) {
    if (name !== 'cli/main') return null
    const setting = `if (!["up", "__bench", "sim"].includes(process.argv[2])) setFlagsFromString("${shortLifeFlags}");`
    return code.replace('setFlagsFromString(', `${setting}\n$&`)
  },
}

/**
 * Writes the package for tests, and returns its folder. Each state of the source has one, so that a run whose source
 * was edited meanwhile goes on with what it began with.
 */
export async function writePackage(cache: string): Promise<string> {
  for (const old of globSync(join(cache, 'package-*/package.json')))
    if (statSync(old).mtimeMs < Date.now() - keptMs) rmSync(dirname(old), { recursive: true, force: true })
  const files = await bundle(
    { folder: join(cache, 'package'), home: root, extension: '.ts' },
    { plugins: [optimiseLate, startCheaply] },
  )
  const code = files.map((file) => (file.type === 'chunk' ? file.code : '')).join('')
  const folder = join(cache, `package-${hash('sha256', code).slice(0, 16)}`)
  const manifest = join(folder, 'package.json')
  if (!existsSync(manifest)) writeFiles(files, folder)
  // Without it, Node reads each file twice to find out what it is. Its time says when the folder was last used.
  writeFileSync(manifest, '{"type":"module"}')
  return folder
}
