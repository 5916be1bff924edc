/** Finds the Java libraries that a POM lists. As a program, it downloads those of the given POMs and prints the paths. */
import { execFile } from 'node:child_process'
import { hash, randomUUID } from 'node:crypto'
import { existsSync, readFileSync, renameSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'

const cache = join(import.meta.dirname, '../../node_modules/.cache')

/** Maven takes seconds to start, so its answer is kept until the POM changes or a library is gone. */
export async function classpathOf(pom: string): Promise<string> {
  const file = join(cache, `classpath-${hash('sha256', readFileSync(pom))}`)
  if (!existsSync(file) || !readFileSync(file, 'utf8').split(delimiter).every(existsSync)) {
    const unfinished = `${file}-${randomUUID()}`
    const goal = ['dependency:build-classpath', `-Dmdep.outputFile=${unfinished}`]
    await promisify(execFile)('mvn', ['-q', '-B', '-f', pom, ...goal]).catch((error) => {
      throw new Error(`${error.message}${error.stdout}`)
    })
    renameSync(unfinished, file)
  }
  return readFileSync(file, 'utf8')
}

if (import.meta.main) for (const pom of process.argv.slice(2)) console.log(await classpathOf(pom))
