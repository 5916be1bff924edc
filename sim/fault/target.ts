/**
 * The actions that faults can perform. `simulated.ts` implements them for simulated peers, and `../chaos/target.ts` for
 * real processes.
 */
import type { LinkQuality } from '../world/network.ts'
import type { StateDamage } from '../world/state.ts'

export type End = () => void
export type Cut = (from: string, to: string) => boolean

/** The ways to damage one peer's disk. Each method records the data loss in the history. */
export interface HarmedDisk {
  wipe(): void
  flipBit(): void
  cutEnds(files: number, bytes: number): void
}
export type Harm = (disk: HarmedDisk) => void

/** `pause`, `kill` and `harm` return undefined if another fault is already acting on the peer. */
export interface Target {
  sleep(ms: number): Promise<void>
  cut(isCut: Cut): End
  reset(a: string, b: string): void
  /** Drops all further data on the connections between two peers, without notifying either end. */
  silence(a: string, b: string): void
  pause(peer: string): End | undefined
  /** Kills the peer's process. If `harm` is given, it damages the disk while the process is down. */
  kill(peer: string, harm?: Harm): End | undefined
  /** Damages the disk of a running peer. */
  harm(peer: string, harm: Harm): End | undefined
  fillDisk(peer: string, spareBytes: number): End
}

export interface SimulatedTarget extends Target {
  slowLinks(from: readonly string[], to: readonly string[], quality: Partial<LinkQuality>): End
  /** Silences all connections of the peer (see `silence`). */
  silenceAll(peer: string): void
  cutPower(peer: string): End
  /** Takes a snapshot of the peer's disk now. After `copyAgeMs`, kills the peer and restores the snapshot. */
  rollBack(peer: string, copyAgeMs: number): End
  /** Kills the peer, and damages its state database. */
  damageState(peer: string, how: StateDamage): End
  shiftClock(peer: string, ms: number): End
  slowDisk(peer: string, timing: { operationMs: number; syncMs: number }): End
}
