/** The console page for one queue. It shows the queue's depth, rules, bindings, messages and consumers. */
import type { QueueSummary, Receipt } from '../../base/types.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import { place } from './address.ts'
import { post } from './api.ts'
import { IncomingBindings } from './bindings.tsx'
import { ackRate, Chart, useHistory } from './chart.tsx'
import { Compose, type Content, confirmedBy } from './compose.tsx'
import { ConsumerTable } from './consumers.tsx'
import { NumberField, numberIn, textIn } from './forms.tsx'
import { Empty, Loading, NamedTitle, Tabs } from './parts.tsx'
import { Browse, DeadLetters, Move, Purge, refOf } from './queue-records.tsx'
import { QueueRules } from './queue-rules.tsx'
import { QueueSettings } from './queue-settings.tsx'
import { useInventory, usePolled, useQueue } from './state.ts'
import { count, rate } from './text.ts'
import { Delete } from './topic-settings.tsx'

export function Queue({ name }: { name: string }) {
  const queues = useQueue(name)
  const queue = queues?.[0]
  return (
    <>
      <NamedTitle list="Queues" name={name}>
        {queue !== undefined && (
          <>
            <Move queue={queue} />
            <Purge queue={queue} />
            <Delete name={name} kind="queue" records={queue.records} />
          </>
        )}
      </NamedTitle>
      {queues === undefined && <Loading />}
      {queue !== undefined && <Known queue={queue} />}
      {queues !== undefined && queue === undefined && (
        <>
          <Empty>This queue does not exist.</Empty>
          <IncomingBindings to="queue" name={name} />
        </>
      )}
    </>
  )
}

function Known({ queue }: { queue: QueueSummary }) {
  const { name, dead } = queue
  const part = place.value.names[1]
  const rules = usePolled<Rules>(`/v1/queue/rules?queue=${encodeURIComponent(name)}`)
  if (rules === undefined) return <Loading />
  return (
    <>
      <Charts queue={queue} />
      <div class="columns uneven">
        <QueueRules queue={queue} rules={rules} />
        <IncomingBindings to="queue" name={name} />
      </div>
      <Tabs
        at={['queues', name]}
        parts={[
          ['', 'Messages'],
          ['dead', `Dead letters${dead ? ` (${count(dead)})` : ''}`],
          ['receivers', 'Consumers'],
          ['settings', 'Settings'],
        ]}
      />
      {part === 'dead' ? (
        <DeadLetters queue={queue} rules={rules} />
      ) : part === 'receivers' ? (
        <Receivers name={name} />
      ) : part === 'settings' ? (
        <QueueSettings queue={queue} rules={rules} />
      ) : (
        <>
          <Send queue={queue} />
          <Browse queue={queue} />
        </>
      )}
    </>
  )
}

function Receivers({ name }: { name: string }) {
  const queues = useInventory()?.queues
  const consumers = queues && (queues.find(({ storedName }) => storedName === name)?.consumers ?? [])
  return <ConsumerTable label={`Consumers of ${name}`} consumers={consumers} />
}

function Charts({ queue: { name, ready, inFlight, delayed, dead } }: { queue: QueueSummary }) {
  const history = useHistory(`queue/${name}`)
  const sent = useHistory(`topic/${name}`)?.values.published
  const samples = history?.values
  return (
    <div class="charts">
      <Chart
        title="Messages"
        history={history}
        lines={[
          { label: 'ready', samples: samples?.ready, now: ready },
          { label: 'in flight', samples: samples?.inFlight, now: inFlight },
          { label: 'delayed', samples: samples?.delayed, now: delayed },
          { label: 'dead letters', samples: samples?.dead, now: dead, isBad: true },
        ]}
      />
      <Chart
        title="Messages per second"
        history={history}
        show={rate}
        lines={[
          { label: 'sent', samples: sent },
          { label: 'acknowledged or removed', samples: ackRate(sent, history, 'ready', 'inFlight', 'delayed') },
        ]}
      />
    </div>
  )
}

function Send({ queue }: { queue: QueueSummary }) {
  const send = async (content: Content, form: FormData) => {
    const { copies } = await post<Receipt>('/v1/queue/send', {
      ...refOf(queue),
      ...content,
      priority: numberIn(form, 'priority'),
      delayMs: numberIn(form, 'delay', 1_000) ?? undefined,
      groupId: textIn(form, 'group') || undefined,
    })
    return `The message was sent to ${queue.name}. ${confirmedBy(copies)}`
  }
  return (
    <Compose verb="Send" noun="message" send={send}>
      {queue.settings.type === 'key-shared' && (
        <label>
          Message group <input name="group" required />
        </label>
      )}
      <NumberField label="Delay in seconds" name="delay" unit={1_000} empty="default of the queue" />
      <NumberField label="Priority (9 is highest)" name="priority" value={4} max={9} />
    </Compose>
  )
}
