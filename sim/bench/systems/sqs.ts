/** The servers that implement the Amazon SQS protocol: `grapevine up --serve sqs` and ElasticMQ. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { Daemon, freePort, programOf } from './daemon.ts'
import { connectSqs, createQueue } from './sqs-client.ts'
import type { Server, System } from './system.ts'

const main = join(import.meta.dirname, '../../../cli/main.ts')
const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../../../package.json'), 'utf8'))

/** The class path of ElasticMQ and its libraries. docs/reference/performance.md has the command that downloads them. */
const classPath = process.env.ELASTICMQ_CLASSPATH ?? ''
const java = programOf('java')

const client = 'HTTP with the bytes of @aws-sdk/client-sqs'

export const grapevineSqs = grapevine('synced to disk before it answers', (folder) => ['--data', join(folder, 'peer')])
export const grapevineSqsMemory = grapevine('none: in memory', () => ['--ephemeral'])
export const elasticMq = elastic('none: in memory', false)
export const elasticMqKept = elastic('in an H2 database, written before it answers', true)

function grapevine(durability: string, where: (folder: string) => string[]): System {
  return {
    client,
    durability,
    version: () => version,
    async start(folder) {
      const port = await freePort()
      const args = [main, 'up', '--json', '--serve', `sqs=127.0.0.1:${port}`, ...where(folder)]
      mkdirSync(join(folder, 'run'), { mode: 0o700 })
      const env = {
        ...process.env,
        XDG_RUNTIME_DIR: join(folder, 'run'),
        XDG_CONFIG_HOME: folder,
        GRAPEVINE_MESH: '',
        GRAPEVINE_TOKEN: '',
      }
      return await ready(new Daemon(process.execPath, args, { env }), port)
    },
    connect: connectSqs,
  }
}

function elastic(durability: string, isKept: boolean): System {
  return {
    client,
    durability,
    needs: 'ElasticMQ (ELASTICMQ_CLASSPATH)',
    version: () => (java === undefined ? undefined : versionIn(classPath)),
    async start(folder) {
      const port = await freePort()
      const config = join(folder, 'elasticmq.conf')
      const storage = `messages-storage { enabled = ${isKept}, uri = "jdbc:h2:${join(folder, 'elasticmq')}" }`
      writeFileSync(
        config,
        `include classpath("application.conf")
node-address { protocol = http, host = 127.0.0.1, port = ${port}, context-path = "" }
rest-sqs { enabled = true, bind-port = ${port}, bind-hostname = "127.0.0.1" }
${storage}
`,
      )
      const args = [`-Dconfig.file=${config}`, '-cp', classPath, 'org.elasticmq.server.Main']
      return await ready(new Daemon(java ?? 'java', args, { cwd: folder }), port)
    },
    connect: connectSqs,
  }
}

async function ready(daemon: Daemon, port: number): Promise<Server> {
  const place = `http://127.0.0.1:${port}`
  await daemon.ready(() => createQueue(place))
  return { place, group: daemon.pid, stop: () => daemon.stop() }
}

function versionIn(path: string): string | undefined {
  const found = path.split(delimiter).find((jar) => /elasticmq-server.*\.jar$/.test(jar) && existsSync(jar))
  return found === undefined ? undefined : (/(\d+\.\d+\.\d+)\.jar$/.exec(found)?.[1] ?? 'of unknown version')
}
