/** The listeners that are being opened. A node is ready when all of them answer. */
export class Openings {
  #count = 0
  #awaitsClients: boolean

  /** `isWorker`: whether the data server starts only after the node has joined. */
  constructor(isWorker = false) {
    this.#awaitsClients = isWorker
  }

  get active(): boolean {
    return this.#count > 0 || this.#awaitsClients
  }

  async add(address: Promise<string>): Promise<string> {
    this.#count += 1
    try {
      return await address
    } finally {
      this.#count -= 1
    }
  }

  /** Called when a data server is about to listen, or to answer as a part of another server. */
  onDataServerReady(): void {
    this.#awaitsClients = false
  }
}
