/**
 * Records `invalid.json` and `dialect.json` on a running RabbitMQ that has the plugins for MQTT and STOMP. Usage:
 * `node test/differential/record.ts AMQP_PORT MQTT_PORT STOMP_PORT`.
 */
import { writeFileSync } from 'node:fs'
import { playDialect } from './dialect.ts'
import { playInvalid } from './invalid.ts'

const [amqp, mqtt, stomp] = process.argv.slice(2).map((port) => `127.0.0.1:${port}`)
const recordings = {
  invalid: await playInvalid([`amqp://${amqp}`]),
  dialect: await playDialect([{ amqp, mqtt, stomp }]),
}
for (const [name, results] of Object.entries(recordings))
  writeFileSync(new URL(`${name}.json`, import.meta.url), `${JSON.stringify(results, null, 2)}\n`)
