import { connect } from 'node:net'
import { Duplex } from 'node:stream'

/** A connection to a server of this machine that can delay what the client sends. */
export class HeldConnection extends Duplex {
  readonly #socket
  #held: Buffer[] | undefined

  constructor(url: string) {
    super()
    this.#socket = connect(Number(new URL(url).port), '127.0.0.1')
    this.#socket.on('data', (bytes) => this.push(bytes))
  }

  get held(): Buffer {
    return Buffer.concat(this.#held ?? [])
  }

  /** Delivers nothing until `release`. */
  hold(): void {
    this.#held = []
  }

  release(): void {
    this.#socket.write(this.held)
    this.#held = undefined
  }

  override _read(): void {
    // Answers are pushed as they arrive.
  }

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    if (this.#held === undefined) this.#socket.write(bytes)
    else this.#held.push(bytes)
    done()
  }

  override _destroy(_error: Error | null, done: () => void): void {
    this.#socket.destroy()
    done()
  }
}
