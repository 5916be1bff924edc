/** `grapevine topic create`, `set` and `delete`. */
import type { Peer, TopicChange, TopicStatus } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { noteCreated, reportDeleted, requireSameSettings } from '../noun/existing.ts'
import { changeOf, type KeepingOptions, type Limit, limitsOf } from '../options/keeping.ts'
import { countOf, table, write, writeJson } from '../output.ts'
import { existingTopic, findTopic, settingRows } from './show.ts'

interface SettingOptions extends PlaceOptions, KeepingOptions {
  keep?: Limit
}

export async function create(name: string, options: SettingOptions): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    const [topic, change] = [peer.topic(name), topicChangeOf(options)]
    const isNew = (await findTopic(peer, name)) === undefined
    const settings = await (isNew ? topic.configure(change) : topic.settings())
    const flat = ({ retention, ...others }: TopicChange) => ({ ...retention, ...others })
    requireSameSettings('topic', name, flat(change), flat(settings))
    if (options.json) await writeJson({ name, ...settings })
    else noteCreated('topic', name, isNew)
  })
}

export async function set(name: string, options: SettingOptions): Promise<void> {
  const settings = await withPeer(options, ({ peer }) => peer.topic(name).configure(topicChangeOf(options)))
  await (options.json ? writeJson(settings) : write(table(['TOPIC', name], settingRows(settings))))
}

function topicChangeOf(options: SettingOptions): TopicChange {
  return { ...changeOf(options), ...limitsOf({ keep: options.keep }) }
}

export async function remove(names: string[], options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const topics = await Promise.all([...new Set(names)].map((name) => existingTopic(peer, name, stop)))
    const reasons = (await Promise.all(topics.map((topic) => lossOf(peer, topic)))).flat()
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return
    for (const { name } of topics) {
      await peer.topic(name).delete()
      await reportDeleted('topic', name, options.json)
    }
  })
}

/** Names the records and consumers that deleting the topic would affect. Empty if there are none. */
async function lossOf(peer: Peer, { name, records, because }: TopicStatus): Promise<string[]> {
  const groups = (await peer.groups(name)).filter(({ members }) => members.length > 0)
  const users = groups.map((group) => `${countOf(group.members.length, 'consumer')} in group ${group.name}`)
  if (because.includes('subscribed')) users.push('subscribers')
  const parts = [...(records > 0 ? [countOf(records, 'record')] : []), ...users]
  return parts.length === 0 ? [] : [`${name} has ${parts.join(', ')}`]
}
