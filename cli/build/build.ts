/**
 * `npm run build`: what users install, in dist/: a few files of JavaScript, their declarations, and files they read.
 */
import { spawnSync } from 'node:child_process'
import { copyFileSync, cpSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { build } from 'vite'
import { pageScript } from '../../sim/report/script.ts'
import { packagedFlights } from '../demo/flights.ts'
import { bundle, type Files, root, writeFiles } from './bundle.ts'
import { billOfMaterials, librariesOf, licencesOf } from './licences.ts'
import { bundleTypes } from './types.ts'

const dist = join(root, 'dist')
const declarations = join(root, 'node_modules/.cache/declarations')
/** Out of the way, because the top of the project has one tsconfig. */
const project = join(root, 'node_modules/.grapevine-build.json')
const page = join(root, 'node/gateway/page')

rmSync(dist, { recursive: true, force: true })
rmSync(declarations, { recursive: true, force: true })
writeFileSync(
  project,
  JSON.stringify({
    extends: join(root, 'tsconfig.json'),
    compilerOptions: {
      noEmit: false,
      // What an earlier check found says nothing about what is in dist/.
      incremental: false,
      tsBuildInfoFile: null,
      // `npm test` checks the types.
      noCheck: true,
      declaration: true,
      emitDeclarationOnly: true,
      stripInternal: true,
      rootDir: root,
      outDir: declarations,
    },
    include: [join(root, 'node'), join(root, 'cli'), join(root, 'sim')],
    exclude: [page, join(root, 'sim/report/page'), import.meta.dirname],
  }),
)
const { status } = spawnSync(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), '-p', project], {
  stdio: 'inherit',
})
rmSync(project)
await bundleTypes(declarations, dist)
const files = await bundle({ folder: dist, home: dist, extension: '.js' }, { sourcemap: true })
writeFiles(files, dist)
// What the demonstration publishes: some of what developers have all of.
const flights: object[] = JSON.parse(
  readFileSync(join(root, 'node_modules/vega-datasets/data/flights-200k.json'), 'utf8'),
)
const lines = flights.slice(0, 5_000).map((flight) => `${JSON.stringify(flight)}\n`)
mkdirSync(join(dist, 'cli/demo'))
writeFileSync(join(dist, 'cli/demo', packagedFlights), lines.join(''))
// What peers are deployed with.
cpSync(join(root, 'cli/deploy'), join(dist, 'cli/deploy'), { recursive: true })
// What the simulator reads beside its code.
for (const asset of globSync('sim/**/*.{html,css,yaml}', { cwd: root })) {
  mkdirSync(dirname(join(dist, asset)), { recursive: true })
  copyFileSync(join(root, asset), join(dist, asset))
}
writeFileSync(join(dist, 'sim/report/page.js'), pageScript())
const webConsole = await build({
  configFile: join(page, 'vite.config.ts'),
  build: { outDir: join(dist, 'node/gateway/page'), emptyOutDir: true },
})
const libraries = librariesOf([...files, ...(webConsole as { output: Files }).output])
writeFileSync(join(dist, 'licences.txt'), licencesOf(libraries))
writeFileSync(join(dist, 'sbom.cdx.json'), JSON.stringify(billOfMaterials(libraries), undefined, 2))
process.exitCode = status ?? 1
