/** Provides the dialogs, forms and input fields of the web console. */
import type { ComponentChildren } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { isReadOnly } from './me.ts'
import { Failure } from './parts.tsx'
import { refresh, say } from './state.ts'
import { count, messageOf } from './text.ts'

/** Carries out the action of a form, and resolves with the text of the notice that the user then sees. */
type Act = (form: FormData) => Promise<string>

export function useSubmit(act: Act, onDone?: () => void) {
  const [failure, setFailure] = useState('')
  const [isBusy, setBusy] = useState(false)
  const submit = async (event: SubmitEvent) => {
    event.preventDefault()
    setBusy(true)
    setFailure('')
    try {
      say(await act(new FormData(event.currentTarget as HTMLFormElement)))
      onDone?.()
    } catch (error) {
      setFailure(messageOf(error))
    }
    setBusy(false)
    refresh()
  }
  return { submit, failure, isBusy }
}

interface DialogProps {
  title: string
  /** The text of the button that carries out the action. */
  verb: string
  isDanger?: boolean
  children: ComponentChildren
  act: Act
}

/** A button that opens a dialog. The action runs only when the user confirms it there. */
export function Ask({ label, isDisabled, ...dialog }: DialogProps & { label: string; isDisabled?: boolean }) {
  const [isOpen, setOpen] = useState(false)
  if (isReadOnly()) return null
  return (
    <>
      <button type="button" onClick={() => setOpen(true)} disabled={isDisabled}>
        {label}
      </button>
      {isOpen && <Dialog {...dialog} onClose={() => setOpen(false)} />}
    </>
  )
}

function Dialog({ title, verb, isDanger, children, act, onClose }: DialogProps & { onClose(): void }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const heading = useId()
  const close = () => dialog.current?.close()
  const { submit, failure, isBusy } = useSubmit(act, close)
  useLayoutEffect(() => dialog.current?.showModal(), [])
  return (
    <dialog ref={dialog} aria-labelledby={heading} onClose={onClose}>
      <form onSubmit={submit}>
        <h2 id={heading}>{title}</h2>
        {children}
        <Failure text={failure} />
        <div class="actions">
          <button type="button" onClick={close}>
            Cancel
          </button>
          <button type="submit" class={isDanger ? 'danger' : 'main'} disabled={isBusy}>
            {verb}
          </button>
        </div>
      </form>
    </dialog>
  )
}

export function SettingsForm({ act, children }: { act: Act; children: ComponentChildren }) {
  const { submit, failure, isBusy } = useSubmit(act)
  return (
    <form class="settings" onSubmit={submit}>
      {children}
      <Failure text={failure} />
      <div class="actions wide">
        <button type="submit" class="main" disabled={isBusy || isReadOnly()}>
          Save
        </button>
      </div>
    </form>
  )
}

/** The input field for the name of a new topic, queue, exchange or log. */
export function NameField() {
  return (
    <label>
      Name{' '}
      <input name="name" required maxLength={249} pattern="[A-Za-z0-9._\-]+" title="Letters, digits, dots, _ and -" />
    </label>
  )
}

/**
 * Returns the name that was entered in the form. Throws if `existing` already has that name. The console must check
 * this itself, because the API would overwrite the settings of the existing object.
 */
export function newNameIn(form: FormData, existing: readonly { name: string }[] = []): string {
  const name = textIn(form, 'name')
  if (existing.some((each) => each.name === name)) throw new Error(`${name} exists already. Choose another name.`)
  return name
}

interface NumberProps {
  label: string
  name: string
  value?: number | undefined
  /** The field shows `value` divided by this unit, and accepts fractions. */
  unit?: number
  min?: number
  max?: number
  /** The text that explains what an empty field means. If this property is omitted, the field is required. */
  empty?: string
}

export function NumberField({ label, name, value, unit = 1, min = 0, max, empty }: NumberProps) {
  return (
    <label>
      {label}
      <input
        name={name}
        type="number"
        min={min}
        max={max}
        step={unit === 1 ? 1 : 'any'}
        required={empty === undefined}
        placeholder={empty}
        defaultValue={value === undefined ? '' : String(Number((value / unit).toPrecision(12)))}
      />
    </label>
  )
}

export function Check({
  name,
  isOn,
  children,
}: {
  name: string
  isOn?: boolean | undefined
  children: ComponentChildren
}) {
  return (
    <label class="check">
      <input type="checkbox" name={name} defaultChecked={isOn} /> <span>{children}</span>
    </label>
  )
}

export function textIn(form: FormData, name: string): string {
  return String(form.get(name) ?? '')
}

/** Returns the number in a field, or null if the field is empty. The API treats null as the removal of a limit. */
export function numberIn(form: FormData, name: string, unit = 1): number | null {
  const given = textIn(form, name)
  return given === '' ? null : Math.round(Number(given) * unit)
}

/** Returns the entries of `wanted` that differ from `current`. */
export function changesOf<T extends object>(current: Record<keyof T, unknown>, wanted: T): Partial<T> {
  return Object.fromEntries(
    Object.entries(wanted).filter(([name, value]) => value !== current[name as keyof T]),
  ) as Partial<T>
}

/** The maximum number of records that `repeat` processes in one API request. */
const partMax = 1_000

/**
 * Calls `part` repeatedly, until no records are left or `total` records have been processed. `part(max)` must process
 * at most `max` records. Returns the number of processed records.
 */
export async function repeat(part: (max: number) => Promise<{ count: number }>, total = Infinity): Promise<number> {
  let done = 0
  while (done < total) {
    const { count: more } = await part(Math.min(partMax, total - done))
    if (more === 0) break
    done += more
    say(`${count(done)} so far…`)
  }
  return done
}
