/** Reads the attributes of a published message. SNS has its own rules and errors for them. */
import { isAllowed, type MessageAttribute, type MessageAttributes } from '../sqs/message-attributes.ts'
import type { Tree } from '../sqs/query.ts'
import { SnsError } from './error.ts'
import { neededText, textIn, treesIn } from './wire.ts'

const bad = (sentence: string): SnsError => new SnsError('ParameterValueInvalid', sentence)

/** `path` is the place of the message in the request, for error messages. */
export function messageAttributesIn(input: Tree, path: string): MessageAttributes {
  const entries = treesIn(input, 'MessageAttributes', 'entry').map((entry) => {
    const name = neededText(entry, 'Name')
    const value = typeof entry.Value === 'object' ? entry.Value : {}
    checkName(name)
    return [name, attributeOf(name, value, path)]
  })
  return Object.fromEntries(entries)
}

function checkName(name: string): void {
  if (name === '') throw bad('The message attribute name must not be empty.')
  if (name.length > 256) throw bad('Length of message attribute name must be less than 256 bytes.')
  const code = /[^\w.-]/u.exec(name)?.[0].codePointAt(0)?.toString(16).toUpperCase()
  if (code !== undefined)
    throw bad(
      `Invalid non-alphanumeric character '#x${code}' was found in the message attribute name. Can only include alphanumeric characters, hyphens, underscores, or dots.`,
    )
  if (name.startsWith('.')) throw bad("Invalid message attribute name starting with character '.' was found.")
  if (name.endsWith('.')) throw bad("Invalid message attribute name ending with character '.' was found.")
  if (name.includes('..')) throw bad("Message attribute name can not have successive '.' character.")
}

function attributeOf(name: string, value: Tree, path: string): MessageAttribute {
  const [type, text, binary] = [textIn(value, 'DataType'), textIn(value, 'StringValue'), textIn(value, 'BinaryValue')]
  const subject = `The message attribute '${name}'`
  if (type === undefined)
    throw new SnsError(
      'ValidationError',
      `1 validation error detected: Value null at '${path}messageAttributes.${name}.member.dataType' failed to satisfy constraint: Member must not be null`,
    )
  const kind = /^(String|Number|Binary)(\..+)?$/.exec(type)?.[1]
  if (kind === undefined || type.length > 256 || !isAllowed(type))
    throw bad(
      `${subject} has an invalid message attribute type, the set of supported type prefixes is Binary, Number, and String.`,
    )
  const [field, wanted, other] = kind === 'Binary' ? ['Binary', binary, text] : ['String', text, binary]
  if (other) throw bad(`${subject} with type '${kind}' must use field '${field}'.`)
  if (!wanted)
    throw bad(`${subject} must contain non-empty message attribute value for message attribute type '${kind}'.`)
  if (kind === 'Binary') {
    if (!/^[A-Za-z0-9+/]+={0,2}$/.test(wanted)) throw bad(`${subject} has a binary value that is not in base64.`)
    return { DataType: type, BinaryValue: wanted }
  }
  if (!isAllowed(wanted)) throw bad(`${subject} has invalid characters.`)
  if (kind === 'Number' && (wanted.trim() === '' || !Number.isFinite(Number(wanted))))
    throw bad(`Could not cast message attribute '${name}' value to number.`)
  return { DataType: type, StringValue: wanted }
}
