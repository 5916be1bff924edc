/** The console page for one queue. It shows the queue's depth, rules, bindings, messages and consumers. */

import type { QueueSummary, Receipt } from '../../base/types.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import { place } from './address.ts'
import { post } from './api.ts'
import { IncomingBindings } from './bindings.tsx'
import { ackRate, Chart, useHistory } from './chart.tsx'
import { Compose, type Content, confirmedBy } from './compose.tsx'
import { ConsumerTable } from './consumers.tsx'
import { Ask, NumberField, numberIn, textIn } from './forms.tsx'
import { Jobs } from './jobs.tsx'
import { Empty, Fact, Loading, Missing, NamedTitle, Tabs } from './parts.tsx'
import { Browse, DeadLetters, Move, Purge, refOf } from './queue-records.tsx'
import { QueueRules } from './queue-rules.tsx'
import { configuring, QueueSettings } from './queue-settings.tsx'
import { useInventory, usePolled, useQueue } from './state.ts'
import { nameText } from './stored-name.ts'
import { known } from './table.tsx'
import { count, rate } from './text.ts'
import { Delete } from './topic-settings.tsx'
import { Webhook } from './webhooks.tsx'

export function Queue({ name }: { name: string }) {
  const queues = useQueue(name)
  const queue = queues?.[0]
  return (
    <>
      <NamedTitle list="Queues" name={name}>
        {queue !== undefined && !queue.isTemporary && (
          <>
            <Pause name={name} />
            <Move queue={queue} />
            <Purge queue={queue} />
            <Delete name={name} kind="queue" records={queue.records} />
          </>
        )}
      </NamedTitle>
      {queues === undefined && <Loading />}
      {queue !== undefined && (queue.isTemporary ? <Temporary queue={queue} /> : <Known queue={queue} />)}
      {queues !== undefined && queue === undefined && (
        <>
          <Missing noun="queue" />
          <IncomingBindings to="queue" name={name} />
        </>
      )}
    </>
  )
}

const useRules = (name: string) => usePolled<Rules>(`/v1/queue/rules?queue=${encodeURIComponent(name)}`)

function Pause({ name }: { name: string }) {
  const rules = useRules(name)
  if (rules === undefined) return null
  const verb = rules.paused ? 'Resume' : 'Pause'
  const change = async () => {
    const now = await post<Rules>('/v1/queue/configure', { ...refOf({ name }), change: { paused: !rules.paused } })
    return `The queue ${nameText(name)} is ${now.paused ? 'paused' : 'delivering again'}.`
  }
  return (
    <Ask label={`${verb}…`} title={`${verb} ${nameText(name)}`} verb={verb} needs={configuring(name)} act={change}>
      <p>A paused queue accepts messages, but delivers none. Consumers keep the messages that they have.</p>
    </Ask>
  )
}

function Temporary({ queue: { name, ready, inFlight } }: { queue: QueueSummary }) {
  return (
    <>
      <Empty>This queue is temporary. Only the peer of its client has it, in memory.</Empty>
      <dl>
        <Fact name="Ready">{known(ready)}</Fact>
        <Fact name="In flight">{known(inFlight)}</Fact>
      </dl>
      <Receivers name={name} />
    </>
  )
}

function Known({ queue }: { queue: QueueSummary }) {
  const { name, dead } = queue
  const part = place.value.names[1]
  const rules = useRules(name)
  if (rules === undefined) return <Loading />
  return (
    <>
      {rules.paused && <p class="bad">This queue is paused: it accepts messages, but delivers none.</p>}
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
          ['jobs', 'Jobs'],
          ['webhook', 'Webhook'],
          ['settings', 'Settings'],
        ]}
      />
      {part === 'dead' ? (
        <DeadLetters queue={queue} rules={rules} />
      ) : part === 'receivers' ? (
        <Receivers name={name} />
      ) : part === 'jobs' ? (
        <Jobs name={name} />
      ) : part === 'webhook' ? (
        <Webhook name={name} />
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
  return <ConsumerTable label={`Consumers of ${nameText(name)}`} consumers={consumers} />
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
    return `The message was sent to ${nameText(queue.name)}. ${confirmedBy(copies)}`
  }
  return (
    <Compose verb="Send" noun="message" needs={['/v1/queue/send', refOf(queue)]} send={send}>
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
