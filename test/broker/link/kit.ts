/** Hubs and sites in the simulator. */
import { applyDefinitions } from '../../../node/index.ts'
import { simulate } from '../../../sim/index.ts'

/** Starts a hub and a site, and passes the peers of each to `story`. */
export function linked({ hubs = 1, sites = 1, seed = 1, hub = {}, site = {}, limitMs = 3_600_000 }, story) {
  const cluster = (name, length, own) =>
    Array.from({ length }, (_, at) => ({ name: `${name}${at}`, cluster: name, expectPeers: length, ...own }))
  const peers = [...cluster('hub', hubs, { isHub: true, ...hub }), ...cluster('site', sites, site)]
  return simulate({ peers, seed, limitMs }, (world) =>
    story(world, world.peers.slice(0, hubs), world.peers.slice(hubs)),
  )
}

export async function link(world, hub, site, flows, name = 'shop') {
  const { invite } = await hub.links.invite(name, flows)
  await site.links.join(invite)
  await reaches(world, site, 'connected', name)
  return invite
}

export function createStream(peer, name, rules = {}) {
  const definitions = { queues: [{ name, isStream: true, maxReceives: 0, deadLetter: 'drop', ...rules }] }
  return new Promise((resolve) => peer.run((inside) => resolve(applyDefinitions({ peer: inside, definitions }))))
}

export const summaryOf = async (peer, name = 'shop') => (await peer.links.list()).find((each) => each.name === name)

export function reaches(world, peer, state, name = 'shop') {
  return world.until(async () => (await summaryOf(peer, name))?.state === state, { what: `${name} is ${state}` })
}

/** Receives and acknowledges until the queue has been empty for `waitMs`. */
export async function drain(peer, name, waitMs = 8_000) {
  const [queue, all] = [peer.queue(name), []]
  for (let some = null; some?.length !== 0; all.push(...some)) {
    some = await queue.receive({ max: 1_000, waitMs })
    await Promise.all(some.map((each) => each.ack()))
  }
  return all
}

/** Returns the records that the log has now. */
export async function recordsOf(peer, name, method = 'read') {
  const [log, all] = [peer.log(name), []]
  for (const { partition, end } of (await log.status()).state)
    if (end > 0)
      for await (const record of log[method]({ from: 'earliest', partition })) {
        all.push(record)
        if (record.offset === end - 1) break
      }
  return all
}

/** Returns an array that fills with the values of a subscription. */
export function collect(subscription) {
  const all = []
  const read = async () => {
    for await (const each of subscription) all.push(each)
  }
  read().catch(() => undefined)
  return all
}

export const valuesOf = (records) => records.map(({ value }) => value)
export const numbers = (count, from = 0) => Array.from({ length: count }, (_, at) => from + at)
