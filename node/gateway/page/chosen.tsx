/** Lets the user tick dead letters, and redrive only those. */

import { useState } from 'preact/hooks'
import type { Moved } from '../http/broker.ts'
import { post } from './api.ts'
import { Ask, whyStopped } from './forms.tsx'
import { may } from './may.ts'
import type { ListedRecord } from './records.tsx'
import type { Column } from './table.tsx'
import { many } from './text.ts'

/** With the field `ids`, the request `needs` moves these dead letters to `to`. */
export function useChosen(to: string, needs: readonly [path: string, body: object]) {
  const [ids, setIds] = useState<string[]>([])
  const column: Column<ListedRecord> = {
    head: 'Choose',
    cell: ({ id, offset }) => (
      <input
        type="checkbox"
        aria-label={`Choose record ${offset}`}
        checked={ids.includes(id)}
        onChange={() => setIds(ids.includes(id) ? ids.filter((each) => each !== id) : [...ids, id])}
      />
    ),
  }
  const act = async () => {
    const [path, body] = needs
    const moved = await post<Moved>(path, { ...body, ids })
    setIds([])
    const rest = moved.count < ids.length ? ' The others are gone, are held by a consumer, or came from elsewhere.' : ''
    return `${many(moved.count, 'dead letter')} redriven to ${to}.${whyStopped(moved) || rest}`
  }
  const some = many(ids.length, 'dead letter')
  const button = (
    <Ask
      label="Redrive the chosen…"
      title={`Redrive to ${to}`}
      verb={`Redrive ${some}`}
      needs={needs}
      isDisabled={ids.length === 0}
      act={act}
    >
      <p>The other dead letters stay where they are.</p>
    </Ask>
  )
  return { columns: may(needs) ? [column] : [], button }
}
