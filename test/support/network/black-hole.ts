import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'

const LISTEN = `require('node:net').createServer()
  .listen({ host: '127.0.0.1', port: Number(process.argv[1]), backlog: 1 }, () => console.log())`
/** A connection on this machine that takes longer is not accepted any more. */
const UNANSWERED_AFTER_MS = 200

/** A port that does not answer attempts to connect, like a host that is gone. */
export class BlackHole {
  readonly #sockets: Socket[] = []
  #process: ChildProcess | undefined

  async open(port: number): Promise<void> {
    const child = spawn(process.execPath, ['-e', LISTEN, `${port}`], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    this.#process = child
    await once(child.stdout, 'data')
    // The system drops further attempts when the queue of a process that accepts nothing is full.
    child.kill('SIGSTOP')
    while (await this.#isAnswered(port));
  }

  #isAnswered(port: number): Promise<boolean> {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined)
    this.#sockets.push(socket)
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve(false), UNANSWERED_AFTER_MS)
      socket.once('connect', () => {
        clearTimeout(timer)
        resolve(true)
      })
    })
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    if (this.#process === undefined) return
    const ended = once(this.#process, 'exit')
    this.#process.kill('SIGKILL')
    await ended
  }
}
