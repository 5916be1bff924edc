/** What the scenes of the archives have in common. */
import * as assert from 'uvu/assert'
import { until } from '../../helper/until.ts'

/**
 * A scene leaves one kind of state behind, and finds it again a minute later. Each step gets `peer`, `other` (the same
 * peer in a cluster of one) and `notes`, a JSON object that is stored in the archive.
 */
export interface Scene {
  write(stage): Promise<unknown>
  /** Takes deliveries that are still in flight when the peers are killed. */
  hold?(stage): Promise<unknown>
  read(stage): Promise<unknown>
}

/** The voter of a group with a quorum is the peer that has consumed, so that peer must read too. */
export const onSamePeer = (scene: Scene): Scene => ({
  ...scene,
  read: (stage) => scene.read({ ...stage, peer: stage.other }),
})

/** Only the release knows `engine` and `quorum`. It reads its own archives if `GRAPEVINE_READER` is set. */
export const oldOptions = (step: string, options: object): object =>
  step === 'read' && process.env.GRAPEVINE_READER === undefined ? {} : options

export const mesh = 'the secret of 72fd9ca6'
export const dayMs = 86_400_000
/** The archives remember addresses, so these are ones at which nothing else listens. */
export const writerHost = '127.72.0.1'

export const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at)
export const valuesIn = (records) => records.map(({ value }) => value)
export const sorted = (values) => values.toSorted((a, b) => String(a).localeCompare(String(b), 'en', { numeric: true }))

/** Receives and acknowledges messages, one at a time. */
export async function receive(queue, count: number) {
  const records = []
  while (records.length < count) {
    const [record] = await queue.receive({ waitMs: 20_000 })
    if (record === undefined) continue
    await record.ack()
    records.push(record)
  }
  return records
}

/** Acknowledges the next records of a subscription or a group, and ends it. */
export async function consume(source, count: number) {
  const records = []
  for await (const record of source) {
    await record.ack()
    if (records.push(record) === count) break
  }
  return records
}

/** Waits until the fields of `ask()` have the expected values, because counts follow the acknowledgements. */
export async function settles(ask: () => Promise<object>, expected: object): Promise<void> {
  const fields = async () => {
    const found = await ask()
    return Object.fromEntries(Object.keys(expected).map((name) => [name, found[name]]))
  }
  const isMet = async () => JSON.stringify(await fields()) === JSON.stringify(expected)
  await until(isMet, 30_000).catch(async () => assert.equal(await fields(), expected))
}
