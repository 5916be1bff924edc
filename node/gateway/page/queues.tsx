import type { QueueSummary } from '../../base/types.ts'
import { goTo, linkTo } from './address.ts'
import { post } from './api.ts'
import { Ask, Check, NameField, newNameIn } from './forms.tsx'
import { Empty, Loading, Named, Title } from './parts.tsx'
import { DeliveryFields, deliveryIn } from './queue-settings.tsx'
import { useQueues } from './state.ts'
import { searchText } from './stored-name.ts'
import { known, Table } from './table.tsx'
import { rate } from './text.ts'
import { useTopics } from './topics.tsx'

export function Queues() {
  const queues = useQueues()
  const topics = useTopics()
  const rateOf = ({ name }: QueueSummary) => topics?.find((topic) => topic.name === name)?.rate ?? 0
  const isPartial = queues?.some(({ records, dead }) => records === undefined || dead === undefined)
  return (
    <>
      <Title text="Queues">
        <Create existing={queues} />
      </Title>
      {queues === undefined && <Loading />}
      {queues?.length === 0 && <Empty>There are no queues yet.</Empty>}
      {queues !== undefined && queues.length > 0 && (
        <Table
          isMain
          label="Queues"
          rows={queues}
          keyOf={({ name }) => name}
          textOf={searchText}
          columns={[
            { head: 'Queue', by: ({ name }) => name, cell: ({ name }) => <Named view="queues" name={name} /> },
            { head: 'Type', by: ({ settings }) => (settings.type === 'key-shared' ? 'FIFO' : 'standard') },
            { head: 'Ready', by: ({ ready }) => ready },
            { head: 'In flight', by: ({ inFlight }) => inFlight },
            { head: 'Delayed', by: ({ delayed }) => delayed },
            {
              head: 'Dead letters',
              by: ({ dead }) => dead,
              cell: ({ name, dead }) =>
                dead ? (
                  <a class="bad" href={linkTo('queues', name, 'dead')}>
                    {known(dead)}
                  </a>
                ) : (
                  known(dead)
                ),
            },
            { head: 'Sent/s', by: rateOf, cell: (queue) => rate(rateOf(queue)) },
            { head: 'Active peers', by: ({ members }) => members.length },
          ]}
        />
      )}
      {isPartial && (
        <Empty>A dash means that this peer does not store the queue. Open the console of a peer that does.</Empty>
      )}
    </>
  )
}

function Create({ existing }: { existing: QueueSummary[] | undefined }) {
  const create = async (form: FormData) => {
    const queue = newNameIn(form, existing)
    // Requesting the statistics of a queue creates the queue.
    await post('/v1/queue/stats', { queue, options: { fifo: form.has('fifo'), ...deliveryIn(form) } })
    goTo('queues', queue)
    return `The queue ${queue} was created.`
  }
  return (
    <Ask label="New queue…" title="New queue" verb="Create" act={create}>
      <NameField />
      <DeliveryFields visibilityMs={30_000} maxReceives={5} />
      <Check name="fifo">FIFO: deliver each message group in order (cannot be changed later)</Check>
    </Ask>
  )
}
