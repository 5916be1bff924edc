/** Shows the dead letters of a consumer group, and lets the user redrive them. The group may read a topic or a log. */

import { useEffect, useState } from 'preact/hooks'
import type { DeadLettersJson } from '../http/record-json.ts'
import type { ShownRecord } from '../http/search.ts'
import { post } from './api.ts'
import { useChosen } from './chosen.tsx'
import { Ask } from './forms.tsx'
import { isReadOnly } from './me.ts'
import { Records, reasonColumn, shownOf } from './records.tsx'
import { useInventory } from './state.ts'
import { many, messageOf } from './text.ts'

const lettersMax = 100

export interface DeadLettersProps {
  name: string
  /** The topic or log that the group reads. */
  from: string
  /** The dead-letter queue of the group. */
  to: string
  api: '/v1/group' | '/v1/log/group'
  /** The fields that identify the group in a request. */
  group: object
}

export function DeadLetters({ name, from, to, api, group }: DeadLettersProps) {
  const [letters, setLetters] = useState<ShownRecord[]>([])
  const [failure, setFailure] = useState('')
  const queue = useInventory()?.queues.find(({ storedName }) => storedName === to)
  const look = async () => {
    if (isReadOnly()) return
    try {
      const { records } = await post<DeadLettersJson>(`${api}/dead`, { ...group, max: lettersMax })
      setLetters(records.map(shownOf))
    } catch (error) {
      setFailure(messageOf(error))
    }
  }
  // biome-ignore lint/correctness/useExhaustiveDependencies: `look` depends on these
  useEffect(() => void look(), [from, name, queue?.backlog, queue?.bytes])
  const move = async (ids?: string[]) => {
    const { count: moved } = await post<{ count: number }>(`${api}/redrive`, { ...group, ids })
    await look()
    return moved
  }
  const redrive = async () => `${many(await move(), 'dead letter')} redriven to ${name}.`
  const chosen = useChosen(name, move)
  if (letters.length === 0) return failure === '' ? null : <p class="bad">{failure}</p>
  const some = letters.length < lettersMax ? many(letters.length, 'dead letter') : `At least ${lettersMax} dead letters`
  return (
    <>
      <h2>Dead letters of {name}</h2>
      <div class="actions">
        <Ask label="Redrive…" title={`Redrive the dead letters of ${name}`} verb="Redrive" act={redrive}>
          <p>
            {some} will be redelivered to this group. Other readers of {from} are not affected.
          </p>
        </Ask>
        {chosen.button}
      </div>
      <Records label={`Dead letters of ${name}`} source={from} records={letters} more={[reasonColumn, chosen.column]} />
    </>
  )
}
