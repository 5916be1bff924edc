/** Asks the peer which requests the user may make, so that the console offers only those. */
import { effect, type Signal, signal } from '@preact/signals'
import { post } from './api.ts'
import { identity, isAdministrator } from './me.ts'

/** A request, as the path of a POST request or as `GET PATH`, with its body or query. Or else the answer itself. */
export type Needs = readonly [route: string, input: object] | boolean

const questionsMax = 200
const retryMs = 2_000
const answers = signal(new Map<string, Signal<boolean | undefined>>())
let unasked: { route: string; input: object; answer: Signal<boolean | undefined> }[] = []

effect(() => {
  if (identity.value !== '') answers.value = new Map()
})

/** Returns undefined until the peer has answered. A component that calls this renders again then. */
export function may(needs: Needs): boolean | undefined {
  if (typeof needs === 'boolean') return needs
  if (isAdministrator()) return true
  const key = JSON.stringify(needs)
  const known = answers.value.get(key)
  if (known !== undefined) return known.value
  const [path, input] = needs
  const answer = signal<boolean | undefined>(undefined)
  answers.value.set(key, answer)
  if (unasked.length === 0) setTimeout(askAll)
  unasked.push({ route: path.includes(' ') ? path : `POST ${path}`, input, answer })
  return answer.value
}

async function askAll(): Promise<void> {
  while (unasked.length > 0) {
    const asked = unasked.slice(0, questionsMax)
    try {
      const found = await post<boolean[]>('/v1/may', { requests: asked.map(({ route, input }) => ({ route, input })) })
      unasked = unasked.slice(asked.length)
      for (const [at, { answer }] of asked.entries()) answer.value = found[at]
    } catch {
      // The polls report why the peer does not answer.
      setTimeout(askAll, retryMs)
      return
    }
  }
}
