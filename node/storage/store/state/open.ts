/**
 * Checks a peer's metadata. See docs/internals/store.md, "The state database".
 *
 *     start    migrate (an earlier format) → verify → salvage and loss (after damage) → reset the mark
 *     write    CheckedState → RowWriter → LevelDB → StateMark
 *
 * `rows.ts` has the format. `../state.ts` opens LevelDB, and `files.ts` replaces its files.
 */
import type { Clock, Disk, StateDb, StateLevel } from '../../../base/ports.ts'
import type { StatePart } from '../../../base/types.ts'
import { jsonOf } from '../../../base/wire/json.ts'
import { checkedFormat, currentFormat, type Folder, markFolder } from '../folder.ts'
import { openState } from '../state.ts'
import { CheckedState } from './checked.ts'
import { lossKey, nextKeptFolder, readLoss, type StateLoss, writeReport } from './loss.ts'
import { type Fact, type Mark, markPath, StateMark } from './mark.ts'
import { migrate, unmigrated } from './migrate.ts'
import { type Head, stateParts, unsealed } from './rows.ts'
import { type Salvage, salvage } from './salvage.ts'
import { readHead, unlessUnreadable, type Verdict, verify } from './verify.ts'
import type { Unsettled } from './writer.ts'

export interface StateOptions {
  /** Chooses the rows of a rebuilt database. By default, it has all intact rows. */
  afterLoss?: ((loss: StateLoss) => Pick<Salvage, 'keep' | 'added'>) | undefined
  /** Called if damage appears after the start. The next start rebuilds the database. */
  onStateDamage?: (() => void) | undefined
}

export interface OpenedState {
  readonly state: StateDb
  /** Set from a rebuild until the peer deletes the row `lossKey`. */
  readonly loss: StateLoss | undefined
  /** The facts that earlier processes have noted. */
  readonly facts: readonly Fact[]
  note(fact: Fact): Promise<void>
}

interface Parts extends StateOptions {
  readonly level: StateLevel
  readonly disk: Disk
  readonly clock: Clock
  readonly folder: Folder
}

/** Also brings the data directory to the current format. After a failure, the caller must close `level`. */
export async function checkState(parts: Parts): Promise<OpenedState> {
  const { level, disk, clock, folder, onStateDamage = () => {} } = parts
  if (disk.isMemory) return { state: level, loss: undefined, facts: [], note: async () => {} }
  // A mark beside an earlier format, or in an emptied directory, belongs to another database.
  if (folder.format === undefined ? !folder.hasKey : folder.format < checkedFormat) await disk.remove(markPath)
  const mark = await StateMark.open(disk)
  try {
    const { verdict, facts } = await intactState(parts, mark.latest)
    if (folder.format !== currentFormat) await markFolder(disk)
    await mark.reset({ ...verdict.head, facts })
    await level.files?.release()
    const state = new CheckedState({ level, mark, clock, onDamage: onStateDamage }, verdict)
    return { state, loss: await readLoss(state), facts, note: (fact) => mark.add(fact) }
  } catch (error) {
    await mark.close()
    throw error
  }
}

/** Migrates a database of an earlier format. The result has `checkedTo` only if damage has stopped the migration. */
async function headOf({ level, disk, folder }: Parts, mark: Mark | undefined): Promise<Head | undefined> {
  const head = await readHead(level)
  // The first mark follows the migration, so an unfinished migration is then an outdated head.
  if (mark !== undefined) return head?.checkedTo === undefined ? head : undefined
  if (head === undefined ? (folder.format ?? 0) >= checkedFormat : head.checkedTo === undefined) return head
  if (level.files?.wasRepaired) return head ?? unmigrated
  return (await migrate(level, disk, head).catch(unlessUnreadable)) ?? (await readHead(level)) ?? unmigrated
}

async function intactState(parts: Parts, mark: Mark | undefined): Promise<{ verdict: Unsettled; facts: Fact[] }> {
  const { level } = parts
  const head = await headOf(parts, mark)
  const facts = mark?.facts.filter((fact) => fact !== 'damage') ?? []
  const first: Verdict =
    head?.checkedTo === undefined ? await verify(level, head, mark) : { isIntact: false, lost: [...stateParts] }
  if (first.isIntact) return { verdict: first, facts }
  await rebuild(parts, { head, mark, lost: first.lost })
  const verdict = await verify(level, await readHead(level), undefined)
  if (verdict.isIntact) return { verdict, facts }
  throw Object.assign(new Error('the state database is damaged again right after its rebuild'), { code: 'EIO' })
}

interface Damage {
  readonly head: Head | undefined
  readonly mark: Mark | undefined
  readonly lost: readonly StatePart[]
}

async function rebuild({ level, disk, clock, afterLoss }: Parts, { head, mark, lost }: Damage): Promise<void> {
  const row = await level.get(lossKey).catch(unlessUnreadable)
  const earlier = jsonOf<StateLoss>(row && unsealed(lossKey, row))
  const loss: StateLoss = {
    lost: stateParts.filter((part) => lost.includes(part) || earlier?.lost.includes(part)),
    keptIn: await nextKeptFolder(disk),
    facts:
      earlier === undefined ? mark?.facts : earlier.facts && [...new Set([...earlier.facts, ...(mark?.facts ?? [])])],
  }
  const { keep = (_, data) => data, added = [] }: Partial<Salvage> = afterLoss?.(loss) ?? {}
  const seq = Math.max(head?.seq ?? 0, mark?.seq ?? 0)
  const fill = (fresh: StateLevel) =>
    salvage(level, fresh, { head, seq, keep, added: [...added, [lossKey, Buffer.from(JSON.stringify(loss))]] })
  await writeReport(disk, loss, clock.now())
  await (level.files?.replace(loss.keptIn, fill) ?? replaceRows(level, fill))
}

/** A database without files is rebuilt in place. */
async function replaceRows(level: StateLevel, fill: (fresh: StateLevel) => Promise<void>): Promise<void> {
  const fresh = await openState(null)
  await fill(fresh)
  const rows = await fresh.iterator().all()
  await fresh.close()
  const dels = (await level.keys().all()).map((key) => ({ type: 'del' as const, key }))
  await level.batch([...dels, ...rows.map(([key, value]) => ({ type: 'put' as const, key, value }))], { sync: true })
}
