import type { Receipt, TopicStatus } from '../../base/types.ts'
import { goTo, place, setQuery } from './address.ts'
import { post } from './api.ts'
import { Compose, type Content, confirmedBy } from './compose.tsx'
import { Ask, NameField, newStoredNameIn, textIn, useOwnNamespaces } from './forms.tsx'
import { Empty, Loading, Named, Title } from './parts.tsx'
import { useGroups, useInventory, useLogs, usePolled } from './state.ts'
import { nameText, searchText } from './stored-name.ts'
import { type Column, Table } from './table.tsx'
import { bytes, count, many, rate } from './text.ts'
import { TopicFields, topicChangeIn } from './topic-settings.tsx'

export interface TopicRow extends TopicStatus {
  /** Records per second since the previous poll. Undefined at the first. */
  rate: number | undefined
  askedAt: number
}

export const useTopics = () => usePolled('/v1/topics', 2_000, withRates)

function withRates(now: TopicRow[], before: TopicRow[] = []): TopicRow[] {
  const earlier = new Map(before.map((topic) => [topic.name, topic]))
  const askedAt = performance.now()
  return now.map((topic) => {
    const last = earlier.get(topic.name)
    const came = last === undefined ? 0 : Math.max(0, topic.endOffset - last.endOffset)
    return { ...topic, askedAt, rate: last === undefined ? undefined : (came * 1_000) / (askedAt - last.askedAt) }
  })
}

/**
 * Returns the names of the topics whose only purpose is to store a queue or dead letters. A topic that a consumer group
 * reads is never included.
 */
function useQueueTopics(): Set<string> | undefined {
  const [queues, groups, logs] = [useInventory()?.queues, useGroups(), useLogs()]
  if (queues === undefined || groups === undefined) return undefined
  const names = new Set([
    ...queues.flatMap(({ storedName, deadLetterQueue = storedName }) => [storedName, deadLetterQueue]),
    ...groups.map(({ settings }) => settings.deadLetter),
    ...(logs?.groups ?? []).map(({ log }) => `${log}.dead`),
  ])
  for (const { topic } of groups) names.delete(topic)
  return names
}

export function Topics() {
  const [all, ofQueues] = [useTopics(), useQueueTopics()]
  const showsAll = place.value.query.has('all')
  const plain = ofQueues && all?.filter(({ name }) => !ofQueues.has(name))
  const hidden = plain === undefined || all === undefined ? 0 : all.length - plain.length
  const topics = showsAll ? all : plain
  return (
    <>
      <Title text="Topics">
        <NewTopic existing={all} />
      </Title>
      {topics === undefined && <Loading />}
      {topics?.length === 0 && <Empty>There are no topics yet.</Empty>}
      {topics !== undefined && topics.length > 0 && (
        <Table isMain label="Topics" rows={topics} keyOf={({ name }) => name} textOf={searchText} columns={columns} />
      )}
      {hidden > 0 && (
        <label class="check">
          <input type="checkbox" checked={showsAll} onChange={() => setQuery({ all: showsAll ? undefined : '1' })} />
          <span>Include the {many(hidden, 'topic that stores', 'topics that store')} queues and dead letters</span>
        </label>
      )}
      {topics?.some(({ held }) => held === 'none') && (
        <Empty>A dash means that only other peers store the topic. Opening the topic fetches its records.</Empty>
      )}
    </>
  )
}

const columns: Column<TopicRow>[] = [
  { head: 'Topic', by: ({ name }) => name, cell: ({ name }) => <Named view="topics" name={name} /> },
  {
    head: 'Published/s',
    by: (topic) => topic.rate,
    cell: (topic) => (topic.held === 'none' || topic.rate === undefined ? '–' : rate(topic.rate)),
  },
  {
    head: 'Records',
    by: ({ records }) => records,
    cell: ({ records, held }) => (held === 'none' ? '–' : count(records)),
  },
  { head: 'Size', by: (topic) => topic.bytes, cell: (topic) => (topic.held === 'none' ? '–' : bytes(topic.bytes)) },
  {
    head: 'Replicas',
    by: ({ carriers }) => carriers,
    cell: ({ carriers }) => <span class={carriers < 2 ? 'bad' : ''}>{carriers}</span>,
  },
]

function NewTopic({ existing }: { existing: TopicRow[] | undefined }) {
  const namespaces = useOwnNamespaces()
  const queues = useInventory()?.queues.map(({ storedName }) => ({ name: storedName }))
  const create = async (form: FormData) => {
    const topic = await newStoredNameIn(form, existing && queues && [...existing, ...queues])
    await post('/v1/topic/configure', { topic, settings: topicChangeIn(form) })
    goTo('topics', topic)
    return `The topic ${nameText(topic)} was created.`
  }
  return (
    <Ask label="New topic…" title="New topic" verb="Create" needs={namespaces.length > 0} act={create}>
      <NameField namespaces={namespaces} />
      <TopicFields />
    </Ask>
  )
}

export function Publish({ name: topic }: { name: string }) {
  const send = async (content: Content, form: FormData) => {
    const { copies } = await post<Receipt>('/v1/records', { topic, ...content, key: textIn(form, 'key') || undefined })
    return `The record was published to ${nameText(topic)}. ${confirmedBy(copies)}`
  }
  return (
    <Compose verb="Publish" noun="record" needs={['/v1/records', { topic }]} send={send}>
      <label>
        Key <input name="key" />
      </label>
    </Compose>
  )
}
