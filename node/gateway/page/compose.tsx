/**
 * The form in which a user types and sends one record. Topics, queues, exchanges and logs each add their own fields.
 */
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { textIn, useSubmit } from './forms.tsx'
import { may, type Needs } from './may.ts'
import { Failure } from './parts.tsx'
import { useHasMajority } from './state.ts'
import { many } from './text.ts'

export interface Content {
  value: string
  headers: Record<string, string>
}

interface ComposeProps {
  verb: 'Publish' | 'Send' | 'Append'
  noun: 'record' | 'message'
  needs: Needs
  children: ComponentChildren
  /** Sends the record, and resolves with the text of the notice that the user then sees. */
  send(content: Content, form: FormData): Promise<string>
}

export function Compose({ verb, noun, needs, children, send }: ComposeProps) {
  const [value, setValue] = useState('')
  const { submit, failure, isBusy } = useSubmit(async (form) =>
    send({ value, headers: headersIn(textIn(form, 'headers')) }, form),
  )
  if (!useHasMajority() || !may(needs)) return null
  return (
    <details class="compose">
      <summary>
        {verb} a {noun}
      </summary>
      <form onSubmit={submit}>
        <label class="wide">
          Value
          <textarea rows={4} value={value} onInput={(event) => setValue(event.currentTarget.value)} />
        </label>
        {value !== '' && !isJson(value) && (
          <p class="soft wide">This value is not JSON, so consumers that expect JSON cannot decode it.</p>
        )}
        {children}
        <label>
          Headers, one per line
          <textarea name="headers" rows={1} placeholder="source=shop" />
        </label>
        <Failure text={failure} />
        <div class="actions wide">
          <button type="submit" class="main" disabled={isBusy}>
            {verb}
          </button>
        </div>
      </form>
    </details>
  )
}

export function confirmedBy(copies: number): string {
  return copies === 0 ? 'No other peer has confirmed it.' : `${many(copies, 'other peer')} confirmed it.`
}

function headersIn(text: string): Record<string, string> {
  const lines = text.split('\n').filter((line) => line.trim() !== '')
  return Object.fromEntries(
    lines.map((line) => {
      const [, name, value] = /^\s*([^=]+?)\s*=(.*)$/.exec(line) ?? []
      if (name === undefined || value === undefined) throw new Error(`“${line}” is not a header. Write NAME=VALUE.`)
      return [name, value]
    }),
  )
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    // `JSON.parse` throws only for invalid JSON.
    return false
  }
}
