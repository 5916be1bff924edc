/** Moves a position from 0 to its end, by a play button and a slider. */
import { clamp, element } from './data.ts'

export interface PlayerOptions {
  /** The ids of the two controls. */
  button: string
  slider: string
  end: number
  /** How far the position moves in a real ms. */
  speed(): number
  onMove(position: number): void
}

export class Player {
  position = 0
  readonly #options: PlayerOptions
  readonly #slider: HTMLInputElement
  #frame: number | undefined

  constructor(options: PlayerOptions) {
    this.#options = options
    this.#slider = element(options.slider)
    this.#slider.max = String(options.end)
    this.#slider.addEventListener('input', () => this.stopAt(Number(this.#slider.value)))
    element(options.button).addEventListener('click', () => {
      if (this.#frame !== undefined) this.stopAt(this.position)
      else this.playFrom(this.position < options.end ? this.position : 0)
    })
  }

  stopAt(position: number): void {
    if (this.#frame !== undefined) cancelAnimationFrame(this.#frame)
    this.#frame = undefined
    element(this.#options.button).textContent = '▶ Play'
    this.#move(position)
  }

  playFrom(position: number): void {
    const { button, end, speed } = this.#options
    this.stopAt(position)
    element(button).textContent = '❚❚ Pause'
    let before = performance.now()
    const advance = (now: number) => {
      const next = this.position + Math.max(0, now - before) * speed()
      before = now
      if (next >= end) return this.stopAt(end)
      this.#move(next)
      this.#frame = requestAnimationFrame(advance)
    }
    this.#frame = requestAnimationFrame(advance)
  }

  #move(position: number): void {
    this.position = clamp(position, 0, this.#options.end)
    this.#slider.value = String(this.position)
    this.#options.onMove(this.position)
  }
}
