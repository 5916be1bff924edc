import { goTo, linkTo } from './address.ts'
import { post } from './api.ts'
import { ageColumn } from './backlog.tsx'
import { Ask, Check, NameField, newStoredNameIn, useOwnNamespaces } from './forms.tsx'
import { Empty, Loading, Named, Title } from './parts.tsx'
import { changeIn, DeliveryFields, newQueue, OtherFields } from './queue-settings.tsx'
import { useInventory } from './state.ts'
import { nameText } from './stored-name.ts'
import { known, Table } from './table.tsx'
import { rate } from './text.ts'

export function Queues() {
  const queues = useInventory()?.queues.filter(({ isTemporary }) => !isTemporary)
  return (
    <>
      <Title text="Queues">
        <Create existing={queues?.map(({ storedName }) => ({ name: storedName }))} />
      </Title>
      {queues === undefined && <Loading />}
      {queues?.length === 0 && <Empty>There are no queues yet.</Empty>}
      {queues !== undefined && queues.length > 0 && (
        <Table
          isMain
          label="Queues"
          rows={queues}
          keyOf={({ storedName }) => storedName}
          textOf={({ storedName, namespace, name }) => `${storedName} ${namespace} ${name}`}
          columns={[
            {
              head: 'Queue',
              by: ({ storedName }) => storedName,
              cell: ({ storedName, isPaused }) => (
                <>
                  <Named view="queues" name={storedName} />
                  {isPaused && <span class="tag">paused</span>}
                </>
              ),
            },
            { head: 'Ready', by: ({ ready }) => ready },
            { head: 'In flight', by: ({ inFlight }) => inFlight },
            { head: 'Delayed', by: ({ delayed }) => delayed },
            {
              head: 'Dead letters',
              by: ({ deadLetters }) => deadLetters,
              cell: ({ storedName, deadLetters, keepsNoDeadLetters }) =>
                deadLetters ? (
                  <a class="bad" href={linkTo('queues', storedName, 'dead')}>
                    {known(deadLetters)}
                  </a>
                ) : keepsNoDeadLetters ? (
                  <a href={linkTo('queues', storedName, 'dead')}>not kept</a>
                ) : (
                  known(deadLetters)
                ),
            },
            ageColumn,
            { head: 'Sent/s', by: ({ rates }) => rates.stored, cell: ({ rates }) => rate(rates.stored) },
            {
              head: 'Acknowledged/s',
              by: ({ rates }) => rates.acknowledged,
              cell: ({ rates }) => rate(rates.acknowledged),
            },
            { head: 'Consumers', by: ({ consumers }) => consumers.length },
            { head: 'Copies', by: ({ copies }) => copies },
          ]}
        />
      )}
      {queues?.some(({ ready }) => ready === undefined) && (
        <Empty>A dash means that the leader of the queue has not answered.</Empty>
      )}
    </>
  )
}

function Create({ existing }: { existing: { name: string }[] | undefined }) {
  const namespaces = useOwnNamespaces()
  const create = async (form: FormData) => {
    const queue = await newStoredNameIn(form, existing)
    // A request without a change only reads, so this one always names a setting.
    const change = { ...changeIn(form, newQueue), fifo: form.has('fifo') }
    await post('/v1/queue/configure', { queue, options: {}, change, isNew: true })
    goTo('queues', queue)
    return `The queue ${nameText(queue)} was created.`
  }
  return (
    <Ask label="New queue…" title="New queue" verb="Create" needs={namespaces.length > 0} act={create}>
      <NameField namespaces={namespaces} />
      <DeliveryFields {...newQueue} />
      <Check name="fifo">FIFO: deliver each message group in order (cannot be changed later)</Check>
      <details>
        <summary>More settings</summary>
        <div class="settings">
          <OtherFields values={newQueue} />
        </div>
      </details>
    </Ask>
  )
}
