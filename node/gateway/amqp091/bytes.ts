/** The byte reader and writer of the kit, with the error that AMQP has for a field that is cut off. */
import { ByteReader as Reader } from '../kit/bytes.ts'
import { AmqpError } from './errors.ts'

export { ByteWriter } from '../kit/bytes.ts'

export class ByteReader extends Reader {
  protected overrun(): Error {
    return new AmqpError('SYNTAX_ERROR', 'a field is longer than its frame')
  }
}
