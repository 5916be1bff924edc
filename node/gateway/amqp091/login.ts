/**
 * Implements the SASL mechanisms. With `PLAIN` and `AMQPLAIN`, the client sends a name and a password. With `EXTERNAL`,
 * the client's certificate identifies the user.
 */
import { type Credentials, plainCredentialsIn } from '../kit/login.ts'
import { ByteReader, ByteWriter } from './bytes.ts'
import { AmqpError } from './errors.ts'
import { readTable } from './field-table.ts'

const withPassword = ['PLAIN', 'AMQPLAIN']

/** Returns the mechanisms to offer. `certified` is the name in the client's certificate, if it has one. */
export function mechanismsFor(certified: string | undefined): string[] {
  return certified === undefined ? withPassword : [...withPassword, 'EXTERNAL']
}

export function loginRefusal(mechanism: string): AmqpError {
  return new AmqpError('ACCESS_REFUSED', `Login was refused using authentication mechanism ${mechanism}`, 'connection')
}

/** Extracts the credentials from a SASL response. Throws `AmqpError`. */
export function credentialsIn(mechanism: string, response: Uint8Array, certified: string | undefined): Credentials {
  if (mechanism === 'PLAIN') return plainCredentialsIn(response)
  if (mechanism === 'AMQPLAIN') {
    // The response is a field table without its length prefix, so add the prefix before parsing.
    const table = new ByteWriter()
    table.longstr(response)
    const { LOGIN, PASSWORD } = readTable(new ByteReader(table.take()))
    const textOf = (value: unknown) => (typeof value === 'string' ? value : '')
    return { name: textOf(LOGIN), password: textOf(PASSWORD) }
  }
  if (mechanism === 'EXTERNAL') {
    if (certified === undefined) throw loginRefusal(mechanism)
    return { name: certified, password: undefined }
  }
  const sentence = `authentication mechanism ${mechanism.slice(0, 20)} is not supported: use ${withPassword.join(' or ')}`
  throw new AmqpError('ACCESS_REFUSED', sentence, 'connection')
}
