/** Compiles and runs Java programs with libraries that Maven downloads or has in its cache. */

import type { Suite, TestTools } from '../../helper/suite.ts'
import { type Command, run, works } from '../kafka/program.ts'
import { classpathOf } from '../maven.ts'

type Tools = Pick<TestTools, 'use' | 'dir'>

/** Returns the command for a main class and its arguments. */
export type Java = (...args: string[]) => Command

/** These flags shorten the start, which is most of the life of these programs. */
const flags = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx300m']

export async function compiled(tools: Tools, pom: string, sources: readonly string[]): Promise<Java> {
  const classes = tools.dir()
  const path = `${classes}:${await classpathOf(pom)}`
  await run(tools, ['javac', ...flags.map((flag) => `-J${flag}`), '-proc:none', '-cp', path, '-d', classes, ...sources])
  return (...args) => ['java', ...flags, '-cp', path, ...args]
}

export async function testWithJava(test: Suite, name: string, act: (tools: TestTools) => Promise<void>): Promise<void> {
  if (process.env.GRAPEVINE_JAVA !== '1') test.skip(name, 'it downloads libraries for long: set GRAPEVINE_JAVA=1')
  else if (await hasMaven()) test(name, act, { deadlineMs: 600_000 })
  else test.skip(name, 'Maven and Java are not here')
}

let checking: Promise<boolean> | undefined

function hasMaven(): Promise<boolean> {
  checking ??= works(['mvn', '--version'])
  return checking
}
