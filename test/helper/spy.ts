import { mock } from 'node:test'
import type { TestTools } from './suite.ts'

/** Records the calls of a method until the test ends. With `instead`, also replaces the method. */
export function spy(use: TestTools['use'], owner: object, method: string, instead?: (...given: never[]) => unknown) {
  const record = mock.method(owner, method, instead).mock
  use(() => record.restore())
  return record
}
