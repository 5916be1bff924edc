/** Browses, moves and purges the messages of a queue, and redrives its dead letters. */

import type { QueueSummary } from '../../base/types.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import type { BrowsedJson } from '../http/api/queue.ts'
import type { Moved } from '../http/broker.ts'
import type { ShownRecord } from '../http/search.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { useChosen } from './chosen.tsx'
import { Ask, Choice, namedOptions, repeat, textIn, whyStopped } from './forms.tsx'
import { may } from './may.ts'
import { Empty, Failure, IfReadable, Loading, Named } from './parts.tsx'
import { deadLetterRouting } from './queue-rules.tsx'
import { type ListedRecord, Records, reasonColumn, shownOf } from './records.tsx'
import { useLoaded, useOtherQueues, useQueue } from './state.ts'
import { nameText } from './stored-name.ts'
import type { Column } from './table.tsx'
import { allOf, many, when } from './text.ts'

const pageRecords = 50

/** Returns the fields that identify a queue in an API request. */
export const refOf = ({ name }: { name: string }) => ({ queue: name, options: {} })

export function Purge({ queue }: { queue: QueueSummary }) {
  const purge = async () => {
    const { count: removed } = await post<{ count: number }>('/v1/queue/purge', refOf(queue))
    return `${many(removed, 'message')} removed from ${nameText(queue.name)}.`
  }
  const all = allOf(queue.records, 'message')
  return (
    <Ask
      label="Purge…"
      title={`Purge ${nameText(queue.name)}`}
      verb={`Remove ${all}`}
      needs={['/v1/queue/purge', refOf(queue)]}
      isDanger
      isDisabled={queue.records === 0}
      act={purge}
    >
      <p>This permanently removes {all}, including messages that are in flight or delayed. Dead letters remain.</p>
    </Ask>
  )
}

export function Move({ queue }: { queue: QueueSummary }) {
  const { ready } = queue
  const all = allOf(ready, 'message')
  const move = async (form: FormData) => {
    const to = textIn(form, 'to')
    const moved = await repeat((max) => post<Moved>('/v1/queue/move', { ...refOf(queue), to, max }), ready)
    return `${many(moved.count, 'message')} moved to ${nameText(to)}.${whyStopped(moved)}`
  }
  return (
    <Ask
      label="Move…"
      title={`Move the messages of ${nameText(queue.name)}`}
      verb={`Move ${all}`}
      needs={['/v1/queue/receive', refOf(queue)]}
      isDisabled={ready === 0}
      act={move}
    >
      <Destinations queue={queue} />
      <p>Only ready messages are moved. Messages that are in flight or delayed remain.</p>
    </Ask>
  )
}

function Destinations({ queue }: { queue: QueueSummary }) {
  const allowed = useOtherQueues(queue.name).filter((to) => may(['/v1/queue/move', { ...refOf(queue), to }]))
  return <Choice label="Destination queue" name="to" options={namedOptions(allowed)} isOpen />
}

export function DeadLetters({ queue, rules }: { queue: QueueSummary; rules: Rules }) {
  const { deadLetter } = queue.settings
  const { dead } = queue
  const name = nameText(queue.name)
  const needs = ['/v1/queue/redrive', refOf(queue)] as const
  const letters = useQueue(deadLetter)?.[0] ?? { name: deadLetter }
  const redrive = async () => {
    const moved = await post<Moved>(...needs)
    return `${many(moved.count, 'dead letter')} redriven to ${name}.${whyStopped(moved)}`
  }
  const chosen = useChosen(name, needs)
  const all = allOf(dead, 'dead letter')
  const routing = deadLetterRouting(queue.settings, rules)
  if (routing !== undefined && !dead)
    return (
      <Empty>
        This queue does not keep its dead letters. {routing} See <a href={linkTo('dead-letters')}>all dead letters</a>.
      </Empty>
    )
  if (dead === 0) return <Empty>There are no dead letters.</Empty>
  const isOwn = ({ headers }: ListedRecord) => (headers['grapevine-dead-topic'] ?? queue.name) === queue.name
  return (
    <>
      <div class="bar">
        <Ask
          label="Redrive…"
          title={`Redrive the dead letters of ${name}`}
          verb={`Redrive ${all}`}
          needs={needs}
          act={redrive}
        >
          <p>
            The dead letters in {nameText(deadLetter)} that came from {name} are moved back, and count as new messages.
          </p>
        </Ask>
        {chosen.button}
        <p class="soft">
          The dead letters are in the queue <Named view="queues" name={deadLetter} />, where you can also purge or move
          them.
        </p>
      </div>
      <Browse queue={letters} source={queue.name} isWanted={isOwn} more={[reasonColumn, ...chosen.columns]} />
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
  isWanted?(record: ListedRecord): boolean
  more?: Column<ListedRecord>[]
}

export function Browse(props: BrowseProps) {
  return (
    <IfReadable needs={['/v1/queue/browse', refOf(props.queue)]}>
      <Messages {...props} />
    </IfReadable>
  )
}

interface Browsed {
  records: ShownRecord[]
  next?: number | undefined
}

function Messages({ queue, source = queue.name, isWanted = () => true, more = [stateColumn] }: BrowseProps) {
  const pageAfter = async (earlier?: Browsed): Promise<Browsed> => {
    const asked = { ...refOf(queue), max: pageRecords, offset: earlier?.next ?? 0 }
    const { records, next } = await post<BrowsedJson>('/v1/queue/browse', asked)
    return { records: [...(earlier?.records ?? []), ...records.map(shownOf).filter(isWanted)], next }
  }
  // The list must not change while the user reads it.
  const { value: found, failure, isBusy, reload } = useLoaded(`${queue.name} ${queue.records === 0}`, pageAfter)
  if (found === undefined && failure === '') return <Loading />
  const isEmpty = found?.records.length === 0 && found.next === undefined
  return (
    <>
      <Failure text={failure} />
      <p class="soft">
        {isEmpty ? 'The queue is empty. ' : 'The oldest message is first. Browsing does not consume messages. '}
        <button type="button" class="link" onClick={() => reload()}>
          Refresh
        </button>
      </p>
      {found !== undefined && found.records.length > 0 && (
        <Records label={`Messages of ${nameText(queue.name)}`} source={source} records={found.records} more={more} />
      )}
      {found?.next !== undefined && (
        <button type="button" disabled={isBusy} onClick={() => reload(() => pageAfter(found))}>
          Newer messages
        </button>
      )}
    </>
  )
}
