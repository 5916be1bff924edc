/** Runs `grapevine up --serve amqp`, which is benchmarked with the same client as RabbitMQ. */
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'amqplib'
import { Daemon, freePort } from './daemon.ts'
import { installed } from './package.ts'
import { connectAmqp } from './rabbitmq.ts'
import type { System } from './system.ts'

const main = join(import.meta.dirname, '../../../cli/main.ts')
const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../../../package.json'), 'utf8'))

export const grapevineAmqp: System = {
  client: installed('amqplib'),
  durability: 'synced before it confirms',
  version: () => version,
  async start(folder) {
    const port = await freePort()
    const run = join(folder, 'run')
    mkdirSync(run, { mode: 0o700 })
    const env = {
      ...process.env,
      XDG_RUNTIME_DIR: run,
      XDG_CONFIG_HOME: folder,
      GRAPEVINE_MESH: '',
      GRAPEVINE_TOKEN: '',
    }
    const args = ['up', '--json', '--serve', `amqp=127.0.0.1:${port}`, '--data', join(folder, 'peer')]
    const daemon = new Daemon(process.execPath, [main, ...args], { env })
    const place = `amqp://127.0.0.1:${port}`
    await daemon.ready(async () => (await connect(place)).close())
    return { place, stop: () => daemon.stop() }
  },
  connect: (place, info) => connectAmqp(place, info, 'classic'),
}
