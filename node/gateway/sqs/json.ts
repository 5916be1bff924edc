/** The AWS JSON protocol 1.0, which current SDKs use. */
import { parseCounted } from '../../base/wire/json.ts'
import { SqsError } from './error.ts'
import { isObject } from './input.ts'
import type { Protocol } from './protocol.ts'

const target = 'AmazonSQS.'
/** Matches the errors that all AWS services share. Their `__type` has a different namespace than the SQS errors. */
const common =
  /^(AccessDenied|Incomplete|InternalFailure|InvalidParameterValue|InvalidSign|Missing|Request|Serialization|ServiceUn|Un(known|recogn))/

export const json: Protocol = {
  contentType: 'application/x-amz-json-1.0',

  read(body, headers) {
    const name = headers['x-amz-target']
    if (typeof name !== 'string' || !name.startsWith(target))
      throw new SqsError('UnknownOperationException', 'The header X-Amz-Target does not name an AmazonSQS action.')
    let input: unknown
    try {
      input = body.length === 0 ? {} : parseCounted(body.toString())
    } catch (error) {
      throw new SqsError('SerializationException', 'The body of the request is not JSON.', error)
    }
    if (!isObject(input)) throw new SqsError('SerializationException', 'The body of the request is not a JSON object.')
    return { action: name.slice(target.length), input }
  },

  write: (_action, result) => JSON.stringify(result),

  writeError({ kind, message }) {
    const space = common.test(kind) ? 'com.amazon.coral.service' : 'com.amazonaws.sqs'
    return JSON.stringify({ __type: `${space}#${kind}`, message })
  },
}
