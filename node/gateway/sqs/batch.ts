/** Helpers for batch actions, in which each entry succeeds or fails independently. */
import { SqsError, sqsErrorOf } from './error.ts'
import { type Input, isObject, neededText, textIn } from './input.ts'

const entriesMax = 10

/** Empty lists are omitted, as in AWS, because applications test whether a list is present. */
export interface BatchResult {
  Successful?: object[]
  Failed?: { Id: string; SenderFault: boolean; Code: string; Message: string }[]
}

/** Returns the entries of a batch request. Throws if the batch as a whole is invalid. */
export function entriesIn(input: Input): Input[] {
  const entries = input.Entries
  if (!Array.isArray(entries) || entries.length === 0)
    throw new SqsError('EmptyBatchRequest', 'There should be at least one entry in the request.')
  if (entries.length > entriesMax)
    throw new SqsError(
      'TooManyEntriesInBatchRequest',
      `Maximum number of entries per request are ${entriesMax}. You have sent ${entries.length}.`,
    )
  if (!entries.every(isObject)) throw new SqsError('SerializationException', 'Each entry has to be an object.')
  const ids = entries.map((entry) => textIn(entry, 'Id') ?? neededText(entry, 'Id'))
  if (!ids.every((id) => /^[\w-]{1,80}$/.test(id)))
    throw new SqsError(
      'InvalidBatchEntryId',
      'A batch entry id can only contain alphanumeric characters, hyphens and underscores. It can be at most 80 letters long.',
    )
  const twice = ids.find((id, at) => ids.indexOf(id) !== at)
  if (twice !== undefined) throw new SqsError('BatchEntryIdsNotDistinct', `Id ${twice} repeated.`)
  return entries
}

export async function each(
  entries: readonly Input[],
  act: (entry: Input, at: number) => Promise<object>,
): Promise<BatchResult> {
  const done = await Promise.allSettled(entries.map(async (entry, at) => act(entry, at)))
  const [successful, failed]: [object[], NonNullable<BatchResult['Failed']>] = [[], []]
  for (const [at, outcome] of done.entries()) {
    const Id = String(entries[at]?.Id)
    if (outcome.status === 'fulfilled') successful.push({ Id, ...outcome.value })
    else {
      const { code, message, isOfSender } = sqsErrorOf(outcome.reason)
      failed.push({ Id, SenderFault: isOfSender, Code: code, Message: message })
    }
  }
  return { ...(successful.length > 0 && { Successful: successful }), ...(failed.length > 0 && { Failed: failed }) }
}
