/** Declares tests that run Java programs with libraries, which Maven downloads or has in its cache. */

import type { Suite, TestTools } from '../../helper/suite.ts'
import { classpathOf } from '../maven.ts'
import { type Command, place, works } from './program.ts'

/** Returns the command for a main class or a source file, and its arguments. */
export type Java = (...args: string[]) => Command

/** These flags shorten the start, which is most of the life of these programs. */
const flags = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx400m']
/** Spring logs through Log4j, which would write to the standard output. */
const logging = ['-Dorg.slf4j.simpleLogger.defaultLogLevel=warn', '-Dlog4j2.level=off']

const missing = await whatIsMissing()

/** `pom` is the file that lists the libraries. */
export function testWithJava(
  test: Suite,
  name: string,
  act: (tools: TestTools, java: Java) => Promise<void>,
  pom: string = place('java/pom.xml'),
): void {
  const prepared = async (tools: TestTools) => act(tools, await javaOf(tools, pom))
  if (missing === undefined) test(name, prepared, { deadlineMs: 400_000 })
  else test.skip(name, missing)
}

export async function javaOf(tools: Pick<TestTools, 'use' | 'dir'>, pom: string): Promise<Java> {
  const path = await classpathOf(pom)
  return (...args) => ['java', ...flags, ...logging, `-Djava.io.tmpdir=${tools.dir()}`, '-cp', path, ...args]
}

async function whatIsMissing(): Promise<string | undefined> {
  if (process.env.GRAPEVINE_JAVA !== '1') return 'it downloads libraries for long: set GRAPEVINE_JAVA=1'
  return (await works(['mvn', '--version'])) ? undefined : 'Maven and Java are not here'
}
