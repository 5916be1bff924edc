/** Lets the user tick dead letters, and redrive only those. */
import { useState } from 'preact/hooks'
import { Ask } from './forms.tsx'
import type { ListedRecord } from './records.tsx'
import type { Column } from './table.tsx'
import { many } from './text.ts'

/** `redrive` moves the dead letters with these ids to `to`, and resolves with their number. */
export function useChosen(to: string, redrive: (ids: string[]) => Promise<number>) {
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
    const moved = await redrive(ids)
    setIds([])
    const rest = moved < ids.length ? ' The others are gone, are held by a consumer, or came from elsewhere.' : ''
    return `${many(moved, 'dead letter')} redriven to ${to}.${rest}`
  }
  const some = many(ids.length, 'dead letter')
  const button = (
    <Ask
      label="Redrive the chosen…"
      title={`Redrive to ${to}`}
      verb={`Redrive ${some}`}
      isDisabled={ids.length === 0}
      act={act}
    >
      <p>The other dead letters stay where they are.</p>
    </Ask>
  )
  return { column, button }
}
