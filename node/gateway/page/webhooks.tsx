/** Lists the queues that the cluster delivers to HTTP endpoints, and sets or stops the webhook of one queue. */
import { useState } from 'preact/hooks'
import type { Push, PushStatus } from '../../base/types.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { ageColumn } from './backlog.tsx'
import { Ask, NumberField, numberIn, textIn } from './forms.tsx'
import { commaList, Empty, Fact, Loading, Peer, Title } from './parts.tsx'
import { useInventory, usePush } from './state.ts'
import { nameText } from './stored-name.ts'
import { Table } from './table.tsx'
import { exactDuration } from './text.ts'

const states: Record<PushStatus['state'], string> = {
  active: 'active',
  failing: 'failing',
  'not-allowed': 'no peer may call this host',
  forbidden: 'its user may no longer read the queue',
  gone: 'stopped by status 410',
}

function State({ state }: PushStatus) {
  return <span class={`state ${state === 'active' ? 'fine' : 'wrong'}`}>{states[state]}</span>
}

export function Webhooks() {
  const rows = useInventory()?.queues.flatMap(({ push, ...queue }) => (push === undefined ? [] : { ...queue, push }))
  return (
    <>
      <Title text="Webhooks" />
      {rows === undefined && <Loading />}
      {rows?.length === 0 && <Empty>There are no webhooks. To set one, open a queue and choose Webhook.</Empty>}
      {rows !== undefined && rows.length > 0 && (
        <Table
          isMain
          label="Webhooks"
          rows={rows}
          keyOf={({ storedName }) => storedName}
          textOf={({ storedName, push }) => `${nameText(storedName)} ${push.url}`}
          columns={[
            {
              head: 'Queue',
              by: ({ storedName }) => storedName,
              cell: ({ storedName }) => <a href={linkTo('queues', storedName, 'webhook')}>{nameText(storedName)}</a>,
            },
            { head: 'Endpoint', by: ({ push }) => push.url },
            { head: 'State', by: ({ push }) => push.state, cell: ({ push }) => <State {...push} /> },
            { head: 'Backlog', by: ({ backlog }) => backlog },
            ageColumn,
            { head: 'Problem', cell: ({ push }) => push.problem ?? '–' },
          ]}
        />
      )}
    </>
  )
}

export function Webhook({ name: queue }: { name: string }) {
  const found = usePush(queue)
  const [secret, setSecret] = useState<string>()
  if (found === undefined) return <Loading />
  const { push } = found
  const title = `Webhook of ${nameText(queue)}`
  const set = async (form: FormData) => {
    const options = {
      concurrency: numberIn(form, 'concurrency') ?? undefined,
      timeoutMs: numberIn(form, 'timeout', 1_000) ?? undefined,
    }
    const now = await post<Push>('/v1/queue/push', {
      queue,
      options: {},
      url: textIn(form, 'url').trim(),
      push: options,
    })
    setSecret(now.secret)
    return `The webhook was set. Its state is: ${states[now.state]}.`
  }
  const stop = async () => {
    const { stopped } = await post<{ stopped: boolean }>('/v1/queue/unpush', { queue })
    setSecret(undefined)
    return stopped ? 'The webhook was stopped.' : 'The queue had no webhook.'
  }
  return (
    <>
      {push === undefined ? (
        <Empty>This queue has no webhook.</Empty>
      ) : (
        <dl>
          <Fact name="Endpoint">{push.url}</Fact>
          <Fact name="State">
            <State {...push} />
          </Fact>
          {push.problem !== undefined && <Fact name="Problem">{push.problem}</Fact>}
          <Fact name="Requests at once">{push.concurrency}</Fact>
          <Fact name="Timeout">{exactDuration(push.timeoutMs)}</Fact>
          <Fact name="Called by">{commaList(push.peers.map((id) => <Peer key={id} id={id} />))}</Fact>
          {secret !== undefined && <Fact name="Secret">{secret}</Fact>}
        </dl>
      )}
      <div class="actions">
        <Ask label="Set the webhook…" title={title} verb="Save" needs={['/v1/queue/push', { queue }]} act={set}>
          <label>
            URL <input name="url" type="url" required defaultValue={push?.url} />
          </label>
          <NumberField
            label="Requests at once"
            name="concurrency"
            value={push?.concurrency}
            min={1}
            empty="the default"
          />
          <NumberField
            label="Timeout in seconds"
            name="timeout"
            value={push?.timeoutMs}
            unit={1_000}
            empty="the default"
          />
          <p>The endpoint gets the queue's messages, and a message that it accepts leaves the queue.</p>
        </Ask>
        {push !== undefined && (
          <Ask
            label="Stop the webhook…"
            title={title}
            verb="Stop"
            needs={['/v1/queue/unpush', { queue }]}
            isDanger
            act={stop}
          >
            <p>Messages then wait in the queue. The secret is deleted, so a new webhook gets another.</p>
          </Ask>
        )}
      </div>
    </>
  )
}
