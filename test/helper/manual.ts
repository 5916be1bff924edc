/** The pages of the manual, and a sandbox in which tests run the code of these pages. */
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { packaged } from './package.ts'

export interface Page {
  path: string
  text: string
}

export interface Block {
  language: string
  code: string
  /** The prose paragraph directly above the block. Empty if the block follows another block. */
  lead: string
  /** The line of the page on which the block begins. */
  line: number
}

export const root = join(import.meta.dirname, '../..')

export const pages: Page[] = ['README.md', ...globSync('docs/**/*.md', { cwd: root }).sort()].map((path) => ({
  path,
  text: readFileSync(join(root, path), 'utf8'),
}))

/** Whether the page is the tutorial or a guide, whose blocks depend on each other and must run in order. */
export function isGuide({ path }: Page): boolean {
  return path === 'docs/tutorial.md' || path.startsWith('docs/guides/')
}

export function blocksOf(text: string): Block[] {
  return [...text.matchAll(/^```(\w*)\n(.*?)^```/gms)].map(({ 1: language = '', 2: code = '', index }) => {
    const before = text.slice(0, index)
    const paragraph = before.trimEnd().split('\n\n').at(-1) ?? ''
    return { language, code, lead: paragraph.endsWith('```') ? '' : paragraph, line: before.split('\n').length }
  })
}

/** The URL of each module that the manual's code imports. */
export const modules: Record<string, string> = {
  grapevine: pathToFileURL(packaged('node/index')).href,
  'grapevine/sim': pathToFileURL(packaged('sim/index')).href,
  'grapevine/testing': pathToFileURL(packaged('node/testing')).href,
  'grapevine/sqs': pathToFileURL(packaged('node/sqs')).href,
  'grapevine/amqp': pathToFileURL(packaged('node/amqp')).href,
  'grapevine/kafka': pathToFileURL(packaged('node/kafka')).href,
  'grapevine/stomp': pathToFileURL(packaged('node/stomp')).href,
  'grapevine/openwire': pathToFileURL(packaged('node/openwire')).href,
  'grapevine/mqtt': pathToFileURL(packaged('node/mqtt')).href,
  'grapevine/pulsar': pathToFileURL(packaged('node/pulsar')).href,
  'grapevine/pulsar-admin': pathToFileURL(packaged('node/pulsar-admin')).href,
  ...Object.fromEntries(
    [
      '@aws-sdk/client-sns',
      '@aws-sdk/client-sqs',
      'amqplib',
      'it-pipe',
      'kafkajs',
      'mqtt',
      'rhea',
      '@stomp/stompjs',
      'uvu',
      'uvu/assert',
    ].map((name) => [name, import.meta.resolve(name)]),
  ),
}

/**
 * Prepares `home` as a home directory, and returns the environment variables for processes that use it. Their peers
 * find only each other, and their `grapevine` command runs the script `main`.
 */
export function sandbox(home: string, main: string): NodeJS.ProcessEnv {
  const [runtime, data, bin] = [join(home, 'runtime'), join(home, 'data'), join(home, 'bin')]
  for (const directory of [runtime, data, bin]) mkdirSync(directory, { mode: 0o700 })
  // The command chooses its own compile cache. In a shared cache, `up` and the other commands would discard each
  // other's entries, because they run with different V8 flags.
  const script = `#!/bin/sh\nunset NODE_COMPILE_CACHE\nexec '${process.execPath}' '${main}' "$@"\n`
  writeFileSync(join(bin, 'grapevine'), script, { mode: 0o755 })
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('AWS_'))
  return {
    ...Object.fromEntries(inherited),
    PATH: `${bin}:${dirname(process.execPath)}:${process.env.PATH}`,
    HOME: home,
    XDG_RUNTIME_DIR: runtime,
    XDG_DATA_HOME: data,
    AWS_EC2_METADATA_DISABLED: 'true',
  }
}
