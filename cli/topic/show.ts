/** `grapevine topic list` and `grapevine topic show`. */
import type { Peer, TopicSettings, TopicStatus } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { discover, notFound } from '../noun/existing.ts'
import { keepingRows } from '../options/keeping.ts'
import { byteText, countOf, table, write, writeJson } from '../output.ts'

const storedHere = { carry: 'yes', own: 'own records only', none: 'no' }

export async function list(options: PlaceOptions): Promise<void> {
  const topics = await withPeer(options, ({ peer }) => peer.topics())
  if (options.json) return writeJson(topics)
  const rows = topics.map(({ name, held, feeds, records, bytes, carriers }) =>
    [name, records, byteText(bytes), feeds, carriers, storedHere[held]].map(String),
  )
  await write(table(['TOPIC', 'RECORDS', 'BYTES', 'PUBLISHERS', 'REPLICAS', 'STORED HERE'], rows))
}

export async function show(name: string, options: PlaceOptions): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const status = await existingTopic(peer, name, stop)
    const [settings, groups] = [await peer.topic(name).settings(), await peer.groups(name)]
    if (options.json) return writeJson({ ...status, settings, groups })
    const rows = [
      ['records', `${status.records} (offsets ${status.startOffset} to ${status.endOffset})`],
      ['bytes', byteText(status.bytes)],
      ['publishers', String(status.feeds)],
      ['held here', [status.held, ...status.because].join(', ')],
      ['peers that have it', String(status.carriers)],
      ...settingRows(settings),
      ...groups.map((group) => [
        `group ${group.name}`,
        `${countOf(group.members.length, 'member')}, lag ${group.lag ?? '-'}`,
      ]),
    ]
    await write(table(['TOPIC', name], rows))
  })
}

export function settingRows(settings: TopicSettings): string[][] {
  return [...keepingRows(settings), ['keep', String(settings.keep ?? '-')]]
}

export async function findTopic(peer: Peer, name: string): Promise<TopicStatus | undefined> {
  return (await peer.topics()).find((topic) => topic.name === name)
}

/** Throws `InvalidOption` if the topic does not exist. */
export async function existingTopic(peer: Peer, name: string, stop: AbortSignal): Promise<TopicStatus> {
  const found = await discover(() => findTopic(peer, name), stop)
  if (found === undefined) throw notFound('topic', name)
  return found
}
