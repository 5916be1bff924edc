/** Runs tasks one after another. A task that needs no waiting runs at once, so the usual case costs no extra turn. */

/** Must neither throw nor reject. */
type Task = () => Promise<void> | void

export class Line {
  #waiting: Task[] = []
  #isBusy = false

  get isBusy(): boolean {
    return this.#isBusy
  }

  run(task: Task): void {
    if (this.#isBusy) {
      this.#waiting.push(task)
      return
    }
    const running = task()
    if (running !== undefined) this.#runAfter(running).catch(() => undefined)
  }

  async #runAfter(first: Promise<void>): Promise<void> {
    this.#isBusy = true
    await first
    while (this.#waiting.length > 0) {
      const tasks = this.#waiting
      this.#waiting = []
      for (const task of tasks) {
        const running = task()
        if (running !== undefined) await running
      }
    }
    this.#isBusy = false
  }
}
