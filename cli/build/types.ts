/**
 * Bundles the declarations of the package's doors. Only what these export remains, so that programs in TypeScript need
 * no types of the libraries that `bundle.ts` includes.
 */
import { join } from 'node:path'
import { type Plugin, rolldown } from 'rolldown'
import { dts } from 'rolldown-plugin-dts'
import { doors, isOutside } from './bundle.ts'

/** `from`: the declarations that TypeScript wrote, file by file. */
export async function bundleTypes(from: string, to: string): Promise<void> {
  const build = await rolldown({
    input: Object.fromEntries(doors.map((name) => [name, join(from, `${name}.d.ts`)])),
    external: (id) => !/^[./]/.test(id),
    plugins: [dts({ dtsOnly: true, tsconfig: false, generator: 'oxc' }), withoutUnusedImports()],
    logLevel: 'warn',
  })
  const { output } = await build.write({ dir: to, format: 'esm', chunkFileNames: 'types/[name].js' })
  await build.close()
  for (const { fileName, ...file } of output)
    for (const [, id = ''] of ('code' in file ? file.code : '').matchAll(/ from "([^.n"][^"]*)"/g))
      if (!isOutside(id))
        throw new Error(`${fileName}: users have no types of ${id}: mark what needs them as @internal`)
}

/** The bundler keeps an import if something used a member of it, even if nothing needs that. */
function withoutUnusedImports(): Plugin {
  return {
    name: 'without-unused-imports',
    renderChunk: (code) =>
      code.replace(/^import \{ (\w+) \} from ".*";\n/gm, (line, name) =>
        code.replace(line, '').match(new RegExp(`\\b${name}\\b`)) ? line : '',
      ),
  }
}
