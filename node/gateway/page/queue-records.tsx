/** Browses, moves and purges the messages of a queue, and redrives its dead letters. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { QueueSummary } from '../../base/types.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import type { BrowsedJson } from '../http/api/queue.ts'
import type { ShownRecord } from '../http/search.ts'
import { post } from './api.ts'
import { useChosen } from './chosen.tsx'
import { Ask, repeat } from './forms.tsx'
import { isReadOnly } from './me.ts'
import { Empty, Failure, Loading, Named, NoMessages } from './parts.tsx'
import { deadLetterRouting } from './queue-rules.tsx'
import { type ListedRecord, Records, reasonColumn, shownOf } from './records.tsx'
import { changes, useQueue, useQueues } from './state.ts'
import type { Column } from './table.tsx'
import { allOf, many, messageOf, when } from './text.ts'

const pageRecords = 50

/** Returns the fields that identify a queue in an API request. */
export const refOf = ({ name }: { name: string }) => ({ queue: name, options: {} })

export function Purge({ queue }: { queue: QueueSummary }) {
  const purge = async () => {
    const { count: removed } = await post<{ count: number }>('/v1/queue/purge', refOf(queue))
    return `${many(removed, 'message')} removed from ${queue.name}.`
  }
  const all = allOf(queue.records, 'message')
  return (
    <Ask
      label="Purge…"
      title={`Purge ${queue.name}`}
      verb={`Remove ${all}`}
      isDanger
      isDisabled={queue.records === 0}
      act={purge}
    >
      <p>This permanently removes {all}, including messages that are in flight or delayed. Dead letters remain.</p>
    </Ask>
  )
}

export function Move({ queue }: { queue: QueueSummary }) {
  const queues = useQueues() ?? []
  const { ready } = queue
  const all = allOf(ready, 'message')
  const move = async (form: FormData) => {
    const to = String(form.get('to'))
    const part = (max: number) => post<{ count: number }>('/v1/queue/move', { ...refOf(queue), to, max })
    return `${many(await repeat(part, ready), 'message')} moved to ${to}.`
  }
  return (
    <Ask
      label="Move…"
      title={`Move the messages of ${queue.name}`}
      verb={`Move ${all}`}
      isDisabled={ready === 0}
      act={move}
    >
      <label>
        Destination queue <input name="to" required list="queues" autocomplete="off" />
      </label>
      <datalist id="queues">
        {queues.map(({ name }) => name !== queue.name && <option key={name} value={name} />)}
      </datalist>
      <p>Only ready messages are moved. Messages that are in flight or delayed remain.</p>
    </Ask>
  )
}

export function DeadLetters({ queue, rules }: { queue: QueueSummary; rules: Rules }) {
  const { deadLetter } = queue.settings
  const { dead } = queue
  const letters = useQueue(deadLetter)?.[0] ?? { name: deadLetter }
  const redrive = async () => {
    const { count: moved } = await post<{ count: number }>('/v1/queue/redrive', refOf(queue))
    return `${many(moved, 'dead letter')} redriven to ${queue.name}.`
  }
  const chosen = useChosen(
    queue.name,
    async (ids) => (await post<{ count: number }>('/v1/queue/redrive', { ...refOf(queue), ids })).count,
  )
  const all = allOf(dead, 'dead letter')
  const routing = deadLetterRouting(queue.settings, rules)
  if (routing !== undefined && !dead) return <Empty>This queue does not keep its dead letters. {routing}</Empty>
  if (dead === 0) return <Empty>There are no dead letters.</Empty>
  return (
    <>
      <div class="bar">
        <Ask label="Redrive…" title={`Redrive the dead letters of ${queue.name}`} verb={`Redrive ${all}`} act={redrive}>
          <p>
            The dead letters in {deadLetter} that came from {queue.name} are moved back, and count as new messages.
          </p>
        </Ask>
        {chosen.button}
        <p class="soft">
          The dead letters are in the queue <Named view="queues" name={deadLetter} />, where you can also purge or move
          them.
        </p>
      </div>
      <Browse queue={letters} source={queue.name} more={[reasonColumn, chosen.column]} />
    </>
  )
}

const stateColumn: Column<ListedRecord> = {
  head: 'Attributes',
  cell({ headers }) {
    const notBefore = Number(headers['grapevine-not-before'] ?? 0)
    const priority = headers['grapevine-priority']
    const said = [notBefore > Date.now() && `delayed until ${when(notBefore)}`, priority && `priority ${priority}`]
    return said.filter(Boolean).join(', ') || '–'
  },
}

interface BrowseProps {
  queue: { name: string; records?: number | undefined }
  /** The queue whose schema decodes the values, if that is another queue. */
  source?: string
  more?: Column<ListedRecord>[]
}

export function Browse(props: BrowseProps) {
  return isReadOnly() ? <NoMessages /> : <Messages {...props} />
}

function Messages({ queue, source = queue.name, more = [stateColumn] }: BrowseProps) {
  const [found, setFound] = useState<{ records: ShownRecord[]; next?: number }>()
  const [failure, setFailure] = useState('')
  const turn = useRef(0)
  const changed = changes.value
  const look = async (earlier: ShownRecord[] = [], offset = 0) => {
    const ours = ++turn.current
    try {
      const { records, next } = await post<BrowsedJson>('/v1/queue/browse', {
        ...refOf(queue),
        max: pageRecords,
        offset,
      })
      if (ours !== turn.current) return
      setFound({ records: [...earlier, ...records.map(shownOf)], ...(next !== undefined && { next }) })
      setFailure('')
    } catch (error) {
      if (ours === turn.current) setFailure(messageOf(error))
    }
  }
  // biome-ignore lint/correctness/useExhaustiveDependencies: the list must not change while the user reads it
  useEffect(() => void look(), [queue.name, queue.records === 0, changed])
  if (failure !== '') return <Failure text={failure} />
  if (found === undefined) return <Loading />
  return (
    <>
      <p class="soft">
        {found.records.length === 0
          ? 'The queue is empty. '
          : 'The oldest message is first. Browsing does not consume messages. '}
        <button type="button" class="link" onClick={() => look()}>
          Refresh
        </button>
      </p>
      {found.records.length > 0 && (
        <Records label={`Messages of ${queue.name}`} source={source} records={found.records} more={more} />
      )}
      {found.next !== undefined && (
        <button type="button" onClick={() => look(found.records, found.next)}>
          Newer messages
        </button>
      )}
    </>
  )
}
