/**
 * Makes retained values converge that flow both ways. Two values can cross on the link, and each side would keep the
 * other's. So the hub's order decides, which needs no clock: the hub sends a site's value back as an echo, and the
 * site takes the echo if a value from the hub has replaced its own meanwhile.
 */
import { linkHeaders, stampHeaders } from '../../base/message/headers.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import type { Parcel } from '../../messaging/forward/parcel.ts'
import type { ForwardParts } from '../forward/parts.ts'

const isRetained = ({ headers }: Parcel): boolean => headers[subjectHeaders.retain] !== undefined

/** Whether a message has come back to the cluster `mesh`. */
export function isEcho(parcel: Parcel, mesh: string): boolean {
  return isRetained(parcel) && parcel.headers[linkHeaders.via]?.includes(` ${mesh}`) === true
}

/** Returns the echoes among the parcels that must not be published. */
export async function needlessEchoes(
  { subjects }: ForwardParts,
  { link, namespace, mesh }: { link: string; namespace: string; mesh: string },
  parcels: readonly Parcel[],
): Promise<Set<Parcel>> {
  const needless = new Set<Parcel>()
  if (!parcels.some((parcel) => isEcho(parcel, mesh))) return needless
  const table = await subjects.space(namespace).retained()
  const arrived = new Map<string, Uint8Array>()
  /** Returns the subject's value if the link has brought it. A removal is an empty value. */
  const linkedValueOf = async (name: string): Promise<Uint8Array | undefined> => {
    if (table.removingLinkOf(name) === link) return new Uint8Array(0)
    const message = await table.get(name, { evenIfExpired: true })
    return message?.headers[stampHeaders.link] === link ? message.value : undefined
  }
  for (const parcel of parcels.filter(isRetained)) {
    const name = parcel.key as string
    if (isEcho(parcel, mesh)) {
      const present = arrived.get(name) ?? (await linkedValueOf(name))
      if (present === undefined || Buffer.compare(present, parcel.value) === 0) needless.add(parcel)
    }
    if (!needless.has(parcel)) arrived.set(name, parcel.value)
  }
  return needless
}
