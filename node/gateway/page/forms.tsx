/** Provides the dialogs, forms and input fields of the web console. */
import type { ComponentChildren } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { NamespaceSummary } from '../../base/types.ts'
import type { Moved } from '../http/broker.ts'
import { get } from './api.ts'
import { may, type Needs } from './may.ts'
import { hasAny } from './me.ts'
import { Failure } from './parts.tsx'
import { refresh, say, useHasMajority, usePolled } from './state.ts'
import { nameText } from './stored-name.ts'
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

interface AskProps extends DialogProps {
  label: string
  /** The request that the action makes. A user who may not make it gets no button. */
  needs: Needs
  isDisabled?: boolean
  /** Without a majority, the peer takes only the requests that repair the cluster. */
  isForRepair?: boolean
}

/** A button that opens a dialog. The action runs only when the user confirms it there. */
export function Ask({ label, needs, isDisabled, isForRepair, ...dialog }: AskProps) {
  const [isOpen, setOpen] = useState(false)
  const isPossible = useHasMajority() || isForRepair
  // An open dialog keeps what the user has typed.
  if (!may(needs) || !(isPossible || isOpen)) return null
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

interface SettingsProps {
  needs: Needs
  act: Act
  /** Says what saving would remove. The user must then save a second time. */
  lossOf?(form: FormData): string | undefined
  children: ComponentChildren
}

export function SettingsForm({ needs, act, lossOf, children }: SettingsProps) {
  const [loss, setLoss] = useState<string>()
  const { submit, failure, isBusy } = useSubmit(act, () => setLoss(undefined))
  const isAllowed = useHasMajority() && may(needs)
  const onSubmit = (event: SubmitEvent) => {
    const found = loss === undefined ? lossOf?.(new FormData(event.currentTarget as HTMLFormElement)) : undefined
    if (found === undefined) return submit(event)
    event.preventDefault()
    return setLoss(found)
  }
  return (
    <form onSubmit={onSubmit} onInput={() => setLoss(undefined)}>
      <fieldset class="settings" disabled={!isAllowed}>
        {children}
        <Failure text={failure || (loss ?? '')} />
        {isAllowed && (
          <div class="actions wide">
            <button type="submit" class={loss === undefined ? 'main' : 'danger'} disabled={isBusy}>
              {loss === undefined ? 'Save' : 'Save and remove'}
            </button>
          </div>
        )}
      </fieldset>
    </form>
  )
}

interface ChoiceProps {
  label: string
  name: string
  /** The values, or the values with their texts. */
  options: readonly (string | readonly [value: string, text: string])[]
  value?: string | undefined
  /** The text of the choice that gives no value. If this property is omitted, the field is required. */
  empty?: string
  /** Nothing is preselected, so that the user must choose. */
  isOpen?: boolean
}

export function Choice({ label, name, options, value, empty, isOpen }: ChoiceProps) {
  const all = options.map((each) => (typeof each === 'string' ? ([each, each] as const) : each))
  return (
    <label>
      {label}
      <select name={name} required={empty === undefined}>
        {(empty !== undefined || isOpen) && <option value="">{empty}</option>}
        {all.map(([each, text]) => (
          <option key={each} value={each} selected={each === value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  )
}

/** Returns the options of a `Choice` among stored names. */
export function namedOptions(names: Iterable<string | null | undefined>): [string, string][] {
  const given = [...new Set(names)].filter((name) => typeof name === 'string')
  return given.sort().map((name) => [name, nameText(name)])
}

export const useNamespaces = () => usePolled<NamespaceSummary[]>('/v1/namespaces', 4_000)

/** Returns the namespaces in which the user has this permission on some names. */
export function useOwnNamespaces(right: 'configure' | 'write' = 'configure'): string[] {
  return (useNamespaces() ?? []).map(({ name }) => name).filter((name) => hasAny(right, name))
}

export function NamespaceField({ namespaces }: { namespaces: readonly string[] }) {
  if (namespaces.length === 1) return <input type="hidden" name="namespace" value={namespaces[0]} />
  return <Choice label="In namespace" name="namespace" options={namespaces} />
}

/** The fields for the name of a new topic, queue, exchange or log. */
export function NameField({ namespaces }: { namespaces: readonly string[] }) {
  return (
    <>
      <label>
        Name <input name="name" required maxLength={249} autocomplete="off" />
      </label>
      <NamespaceField namespaces={namespaces} />
    </>
  )
}

type Existing = readonly { name: string }[] | undefined

/**
 * Returns the name that was entered in the form. Throws if `existing` already has that name. The console must check
 * this itself, because the API would overwrite the settings of the existing object.
 */
export function newNameIn(form: FormData, existing: Existing): string {
  return requireNew(textIn(form, 'name').trim(), existing)
}

/** Like `newNameIn`, for the fields of `NameField`. Resolves with the stored name. */
export async function newStoredNameIn(form: FormData, existing: Existing): Promise<string> {
  const named = { namespace: textIn(form, 'namespace'), name: newNameIn(form, []) }
  return requireNew((await get<{ storedName: string }>('/v1/stored-name', named)).storedName, existing)
}

function requireNew(name: string, existing: Existing): string {
  if (name === '') throw new Error('The name is empty.')
  if (existing === undefined) throw new Error('The existing names are not loaded yet. Try again.')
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
 * at most `max` records.
 */
export async function repeat(part: (max: number) => Promise<Moved>, total = Infinity): Promise<Moved> {
  let done = 0
  while (done < total) {
    const { count: more, stoppedBy } = await part(Math.min(partMax, total - done)).catch((error) => {
      throw done === 0 ? error : new Error(`${count(done)} were moved, and then: ${messageOf(error)}`)
    })
    done += more
    if (more === 0 || stoppedBy !== undefined) return { count: done, stoppedBy }
    say(`${count(done)} so far…`)
  }
  return { count: done }
}

/** Returns a sentence, with a leading space, if a move has stopped early. */
export function whyStopped({ stoppedBy }: Moved): string {
  if (stoppedBy === undefined) return ''
  return ` The others remain, because the ${stoppedBy === 'full' ? 'destination is full' : 'queue is paused'}.`
}
