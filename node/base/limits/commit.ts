/** Limits of atomic commits and schedules. */
import { MiB, second } from './units.ts'

export const commitLimits = {
  /** A larger commit is split into several records of the journal. */
  commitPartBytes: 1 * MiB,
  /**
   * The memory for the further copies of a commit's messages that go to several queues. Each copy counts as its size
   * plus `commitCopyBytes`. A commit that needs more is refused with `RecordTooLarge`. Guess.
   */
  commitCopiesBytesMax: 512 * MiB,
  commitCopyBytes: 2_048,
  /** How long a peer keeps the parts of a commit whose other parts have not arrived. */
  commitPartsMs: 600 * second,
  /** How often a peer checks the journal's unfinished commits, and how long it collects its own finished commits. */
  commitCheckMs: 200,
  commitRecordMs: 50,
  /** How long the author waits for a friend to store a commit before it writes its own copy. A guess. */
  commitFriendMs: 1 * second,
  /** Any peer acknowledges the messages of a commit that is this old. It must do so before a group's lease expires. */
  commitAckMs: 1 * second,
  /** How long a running author has to finish its commit, and how long each further peer then has. */
  commitAuthorMs: 45 * second,
  commitTurnMs: 3 * second,
  /** How long a queue reserves messages for a commit that no peer finishes. It then delivers them again. */
  commitReserveMs: 600 * second,
  /** The unfinished commits that a peer handles after one fetch of the journal. */
  commitFinishedAtOnce: 1_000,
  /** How long queues wait after a restart for the acknowledgements of unfinished commits. */
  commitRecoveryMs: 10 * second,
  /** The size from which finished commits are removed from the journal, and the time between two removals. */
  commitJournalBytes: 4 * MiB,
  commitTrimMs: 10 * second,
  /** The runs of peers whose finished commits are remembered. A peer that returns with an older commit repeats it. */
  commitRunsMax: 10_000,
  /** The longest delay or period, and the longest cron expression. More fails with `InvalidOption`. */
  scheduleMsMax: 3_653 * 86_400 * second,
  scheduleCronCharsMax: 1_000,
  /** The most repetitions without a period between them. More fails with `InvalidOption`. */
  scheduleBurstMax: 100_000,
  /** The schedules that one listing returns. */
  schedulesListedMax: 10_000,
  /** The due messages that one peer sends at the same time. */
  scheduleConcurrency: 30,
  /** A due message that could not be sent, for example because its queue is full, is tried again after this time. */
  scheduleRetryMs: 1 * second,
  /** With `missed: 'skip'`, a message that is later than this is not sent. */
  scheduleLateMs: 60 * second,
  /** How long a stored schedule may wait to get its name. After that, it counts as replaced. */
  scheduleNamingMs: 3_600 * second,
}
