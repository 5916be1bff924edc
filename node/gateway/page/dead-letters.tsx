/** Shows the dead letters of a consumer group, and lets the user redrive them. The group may read a topic or a log. */

import type { Moved } from '../http/broker.ts'
import type { DeadLettersJson } from '../http/record-json.ts'
import { linkTo } from './address.ts'
import { post } from './api.ts'
import { useChosen } from './chosen.tsx'
import { Ask } from './forms.tsx'
import { may } from './may.ts'
import { Failure } from './parts.tsx'
import { Records, reasonColumn, shownOf } from './records.tsx'
import { useInventory, useLoaded } from './state.ts'
import { nameText } from './stored-name.ts'
import { many } from './text.ts'

const lettersMax = 100

export interface DeadLettersProps {
  name: string
  /** The topic or log that the group reads. */
  from: string
  /** The dead-letter queue of the group. */
  to: string
  kind: keyof typeof paths
  /** The fields that identify the group in a request. */
  group: object
}

const paths = {
  topic: { list: '/v1/group/dead', redrive: '/v1/group/redrive' },
  log: { list: '/v1/log/group/dead', redrive: '/v1/log/group/redrive' },
}

export function DeadLetters({ name, from, to, kind, group }: DeadLettersProps) {
  const queue = useInventory()?.queues.find(({ storedName }) => storedName === to)
  const needs = [paths[kind].redrive, group] as const
  const mayList = may([paths[kind].list, group])
  const { value: letters = [], failure } = useLoaded(`${mayList} ${queue?.backlog} ${queue?.bytes}`, async () => {
    const found = mayList ? await post<DeadLettersJson>(paths[kind].list, { ...group, max: lettersMax }) : undefined
    return found?.records.map(shownOf)
  })
  const redrive = async () => `${many((await post<Moved>(...needs)).count, 'dead letter')} redriven to ${name}.`
  const chosen = useChosen(name, needs)
  if (letters.length === 0) return <Failure text={failure} />
  const some = letters.length < lettersMax ? many(letters.length, 'dead letter') : `At least ${lettersMax} dead letters`
  return (
    <>
      <h2>Dead letters of {name}</h2>
      <div class="actions">
        <Ask label="Redrive…" title={`Redrive the dead letters of ${name}`} verb="Redrive" needs={needs} act={redrive}>
          <p>
            {some} will be redelivered to this group. Other readers of {nameText(from)} are not affected.
          </p>
        </Ask>
        {chosen.button}
      </div>
      <Records
        label={`Dead letters of ${name}`}
        source={from}
        records={letters}
        more={[reasonColumn, ...chosen.columns]}
      />
      {letters.length === lettersMax && (
        <a href={linkTo('dead-letters', to)}>Show all dead letters in {nameText(to)}</a>
      )}
    </>
  )
}
