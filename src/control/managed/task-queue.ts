/** Runs tasks about the same thing one after another, and others at the same time. */
export class TaskQueue {
  /** The last task of each id. */
  readonly #last = new Map<string, Promise<unknown>>()

  async run<Result>(id: string, task: () => Promise<Result>): Promise<Result> {
    const before = this.#last.get(id)
    const running = before === undefined ? task() : before.then(task, task)
    this.#last.set(id, running)
    try {
      return await running
    } finally {
      if (this.#last.get(id) === running) this.#last.delete(id)
    }
  }
}
