/** Brings this cluster's ends of a link in line with a change of its flows. */
import { forgetBookmarks } from './bookmarks.ts'
import type { LinkParts } from './destinations.ts'
import { hubTables, siteTables } from './entries.ts'
import { channelsOf } from './flows.ts'
import { create, type End, forgetSource, parkSource, prepareSource } from './sources.ts'

type Change = readonly [before: readonly string[], after: readonly string[]]

export interface LinkPlace {
  readonly link: string
  readonly namespace: string
  /** Returns the present filters of the subjects that this cluster sends. */
  wanted(): readonly string[]
}

/**
 * Each step can be repeated. All steps are tried, and then the first failure is thrown. A destination keeps the
 * positions of a flow that has ended, so that the flow stores nothing twice if it returns.
 */
export async function changeEnds(
  parts: LinkParts,
  { link, namespace, wanted }: LinkPlace,
  { sent, received }: { sent: Change; received: Change },
): Promise<void> {
  const present = ([, after]: Change) =>
    Array.from(channelsOf(after).values(), (channel) => ({ link, namespace, channel }))
  const gone = ([before, after]: Change) =>
    present([[], before]).filter(({ channel }) => !channelsOf(after).has(channel.id))
  const isDeleted = (hubTables.settings.get(parts, link) ?? siteTables.login.get(parts, link)) === undefined
  const endSource = (end: End): Promise<void> => (isDeleted ? forgetSource(parts, end) : parkSource(parts, end, wanted))
  const results = await Promise.allSettled([
    ...present(sent).map((end) => prepareSource(parts, end, wanted)),
    ...present(received).map((end) => create(parts, end, 'destination')),
    ...gone(sent).map(endSource),
    isDeleted ? forgetBookmarks(parts, link) : undefined,
  ])
  for (const result of results) if (result.status === 'rejected') throw result.reason
}
