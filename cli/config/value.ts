import { InvalidArgumentError, type Option } from 'commander'
import { each, header, role, user } from '../options/argument.ts'
import { serving } from '../options/serve.ts'

/** Parses values as if they were on the command line. `refusal` builds the error for an invalid value. */
export function parseTexts(option: Option, texts: readonly string[], refusal: (why: string) => Error): unknown {
  if (texts.length !== 1 && !isRepeatable(option)) throw refusal('takes one value, not a list')
  const { parseArg } = option
  if (parseArg === undefined) return option.variadic ? texts : texts[0]
  try {
    return texts.reduce<unknown>((before, text) => parseArg(text, before), undefined)
  } catch (error) {
    if (error instanceof InvalidArgumentError) throw refusal(error.message)
    throw error
  }
}

/** Whether an option may be given several times. */
export function isRepeatable({ parseArg, variadic }: Option): boolean {
  return variadic || [each, header, role, user, serving].some((parser) => parser === parseArg)
}
