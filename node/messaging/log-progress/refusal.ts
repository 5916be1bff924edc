/** The reasons why a leader refuses a consumer or a producer. */

import { type Expected, settleErrors } from '../../base/tasks.ts'

export const sharingRefusals = {
  busy: 'the group or the partition is in exclusive use',
  'in-use': 'the group has consumers',
  'other-mode': 'the group is in use with another mode',
  'slots-taken': 'another consumer has some of the requested key ranges',
  full: 'the group or the partition has reached a limit',
  'groups-full': 'the partition has reached its limit of groups',
  'no-group': 'the group does not exist',
  moved: 'the group was moved to another position',
  expired: "the consumer's lease has expired",
  conflict:
    'some of the records are already acknowledged, possibly by an open transaction, or the transaction has ended',
  fenced: 'another producer has taken exclusive access',
} as const
export type SharingRefusal = keyof typeof sharingRefusals

export class SharingRefused extends Error {
  readonly refusal: SharingRefusal

  constructor(refusal: SharingRefusal) {
    super(sharingRefusals[refusal])
    this.refusal = refusal
  }
}

export function refuse(refusal: SharingRefusal): never {
  throw new SharingRefused(refusal)
}

export const sharingErrors: Expected = [...settleErrors, (error) => error instanceof SharingRefused]
