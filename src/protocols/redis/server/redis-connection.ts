import type { Socket } from 'node:net'
import type { RuleCheck, RuleCheckResult } from '../../../rules/evaluation/rule-answer.ts'
import type { Checks } from '../../../runtime/checks/checks.ts'
import type { LateCallers } from '../../server/callers/late-callers.ts'
import type { Throttle } from '../commands/throttle.ts'
import { CommandParser } from '../protocol/command-parser.ts'
import { error } from '../protocol/reply.ts'
import { AUTHENTICATION_TIMEOUT_MS, PIPELINE_MAX, STALLED_TIMEOUT_MS } from '../resource-limits.ts'
import { type RedisReply, Session, type SessionContext } from '../session.ts'

export interface ConnectionContext extends SessionContext {
  readonly checks: Checks
  readonly turns: ConnectionQueue
  /** Absent: no command is late. */
  readonly lateCallers?: LateCallers
  /** Called for every error that is a bug in this program. */
  readonly onInternalError: (error: unknown) => void
}

/**
 * Answers the commands of one client in their order. All that have arrived are decided at once, and
 * their replies leave together at the end of the turn of the event loop.
 */
export class RedisConnection {
  readonly #socket: Socket
  readonly #context: ConnectionContext
  readonly #session: Session
  readonly #parser = new CommandParser()
  /** Whether there may be complete commands that are not executed yet. */
  #hasCommands = false
  /** Commands that wait for other nodes. */
  #waitingCommands = 0
  /** Resolves when the replies of all waiting commands are in `#output`. */
  #waiting: Promise<void> | undefined
  /** Replies that are not written yet. */
  #output = ''
  /** Whether commands wait until the node knows that the client still listens. Later ones wait behind them. */
  #hasLateCommands = false
  /** The first byte of the next reply, if it has left as a probe. */
  #sentAhead: string | undefined
  /** Whether the connection ends after the replies to everything that has arrived. */
  #isClosing = false
  readonly #openedMs: number
  /** Whether the client has sent a command or read its replies since the last `checkTimeouts`. */
  #hasProgress = false
  /** Since when the node waits for the client to complete something. */
  #waitsSinceMs: number

  constructor(id: number, socket: Socket, context: ConnectionContext, nowMs: number) {
    this.#socket = socket
    this.#context = context
    this.#session = new Session(id, context, socket.remoteAddress)
    this.#openedMs = nowMs
    this.#waitsSinceMs = nowMs
    socket.on('data', (chunk: Buffer) => {
      if (socket.writableEnded) return
      this.#parser.push(chunk)
      this.#hasCommands = true
      context.turns.add(this)
    })
    socket.on('drain', () => {
      this.#hasProgress = true
      this.#readOn()
    })
    // The client sends no more, but may still read.
    socket.on('end', () => this.close())
  }

  /** Ends the connection as soon as everything that has arrived is answered. */
  close(): void {
    this.#isClosing = true
    this.#endIfAnswered()
  }

  get isAnswering(): boolean {
    return this.#hasCommands || this.#waiting !== undefined
  }

  /** Ends the connection of a client that is late. Call it regularly. */
  checkTimeouts(nowMs: number): void {
    const { client } = this.#session
    const mustRead = this.#socket.writableLength > 0 || this.#socket.writableEnded
    const mustSend = !this.isAnswering && this.#parser.hasUnread
    if (this.#hasProgress || !(mustRead || mustSend)) this.#waitsSinceMs = nowMs
    this.#hasProgress = false
    const isStalled = nowMs - this.#waitsSinceMs > STALLED_TIMEOUT_MS
    if (isStalled && mustRead) this.#socket.destroy()
    else if (isStalled) this.#refuse('ERR the rest of the command did not arrive in time')
    else if (!client.isAuthenticated && nowMs - this.#openedMs > AUTHENTICATION_TIMEOUT_MS) {
      this.#refuse('NOAUTH the client did not authenticate in time')
    }
  }

  #refuse(message: string): void {
    if (this.#isClosing) return
    this.#session.client.isEnding = true
    this.#write(error(message))
    this.close()
  }

  /** Executes the commands that have arrived. */
  execute(): void {
    if (!this.#hasCommands || this.#isBusy || this.#hasLateCommands || this.#socket.destroyed)
      return
    try {
      const { client } = this.#session
      const replies: RedisReply[] = []
      let commands = 0
      let result = client.isEnding ? 'incomplete' : this.#parser.next()
      while (result === 'command') {
        this.#session.execute(this.#parser, replies)
        commands += 1
        if (client.isEnding || commands === PIPELINE_MAX) break
        result = this.#parser.next()
      }
      if (typeof result === 'object') {
        replies.push(error(`ERR Protocol error: ${result.error}`))
        client.isEnding = true
      }
      this.#hasCommands = result === 'command' && !client.isEnding
      this.#hasProgress ||= commands > 0
      this.#isClosing ||= client.isEnding
      if (replies.length > 0) this.#send(this.#complete(replies), commands)
      this.#readOn()
    } catch (defect) {
      this.#fail(defect)
    }
  }

  #complete(replies: readonly RedisReply[]): string | Promise<string> {
    const { checks, throttle, lateCallers } = this.#context
    if (lateCallers?.isLate(this.#socket)) return this.#completeLate(replies, lateCallers)
    return completeReplies(replies, checks, throttle)
  }

  async #completeLate(replies: readonly RedisReply[], lateCallers: LateCallers): Promise<string> {
    this.#hasLateCommands = true
    await this.#waiting
    const listens = await lateCallers.stillListens(this.#socket, () => this.#sendAhead(replies))
    this.#hasLateCommands = false
    const { checks, throttle, turns } = this.#context
    turns.add(this)
    return listens ? completeReplies(replies, checks, throttle) : ''
  }

  /**
   * Sends the first byte of the first reply early: a client that has left resets the connection then.
   * For a check that is not decided yet, this byte is `*`, because its reply will be an array.
   */
  #sendAhead([first]: readonly RedisReply[]): void {
    this.flush()
    this.#sentAhead = typeof first === 'string' ? first.charAt(0) : '*'
    this.#socket.write(this.#sentAhead)
  }

  /** Whether too many commands wait, or the client does not read its replies. */
  get #isBusy(): boolean {
    return this.#waitingCommands >= PIPELINE_MAX || this.#socket.writableNeedDrain
  }

  /** Reads the socket only if there is nothing else to do. */
  #readOn(): void {
    const isBusy = this.#isBusy
    if (isBusy || this.#hasCommands) this.#socket.pause()
    else if (this.#socket.isPaused()) this.#socket.resume()
    // Other connections have their turn first.
    if (!isBusy && this.#hasCommands) this.#context.turns.add(this)
  }

  /** Keeps the order of replies: a complete reply waits for those of earlier commands. */
  #send(reply: string | Promise<string>, commands: number): void {
    if (typeof reply === 'string' && this.#waiting === undefined) {
      this.#output += reply
      return
    }
    this.#waitingCommands += commands
    const waiting = Promise.all([reply, this.#waiting]).then(([text]) => {
      if (this.#waiting === waiting) this.#waiting = undefined
      this.#waitingCommands -= commands
      this.#write(text)
      this.#readOn()
    })
    this.#waiting = waiting
    waiting.catch((defect) => this.#fail(defect))
  }

  #write(text: string): void {
    this.#output += text
    this.#context.turns.add(this)
  }

  /** Writes all replies that are complete. */
  flush(): void {
    let output = this.#output
    this.#output = ''
    if (this.#sentAhead !== undefined && output !== '') {
      // If the check has failed instead, its error becomes the only element of the array.
      output = output.startsWith(this.#sentAhead) ? output.slice(1) : `1\r\n${output}`
      this.#sentAhead = undefined
    }
    if (this.#socket.destroyed) return
    if (output !== '' && !this.#socket.write(output, 'latin1')) this.#readOn()
    this.#endIfAnswered()
  }

  #endIfAnswered(): void {
    const isAnswered = this.#waiting === undefined && this.#output === '' && !this.#hasCommands
    if (this.#isClosing && isAnswered) this.#socket.end()
  }

  #fail(defect: unknown): void {
    if (!this.#socket.destroyed) this.#context.onInternalError(defect)
    this.#socket.destroy()
  }
}

/**
 * Decides all checks among the replies at once, and returns the complete reply. It is a promise if
 * another node decides one of them.
 */
function completeReplies(
  replies: readonly RedisReply[],
  checks: Checks,
  throttle: Throttle,
): string | Promise<string> {
  const pending = replies.filter((reply): reply is RuleCheck => typeof reply === 'object')
  if (pending.length === 0) return replies.join('')
  const results = checks.checkAll(pending)
  return results instanceof Promise
    ? results.then((all) => fillIn(replies, all, throttle))
    : fillIn(replies, results, throttle)
}

function fillIn(
  replies: readonly RedisReply[],
  results: readonly RuleCheckResult[],
  throttle: Throttle,
): string | Promise<string> {
  let next = 0
  let isComplete = true
  const parts = replies.map((reply) => {
    if (typeof reply === 'string') return reply
    const part = throttle.reply(reply, results[next++] as RuleCheckResult)
    if (typeof part !== 'string') isComplete = false
    return part
  })
  return isComplete ? parts.join('') : Promise.all(parts).then((all) => all.join(''))
}

/**
 * Connections with work in this turn of the event loop. At its end, all sockets are read. Then all
 * commands are executed, and then all replies are written. This is faster than one connection after
 * another. A write also wakes its reader, see `src/protocols/http/end-of-turn.ts`.
 */
export class ConnectionQueue {
  #connections = new Set<RedisConnection>()

  /** Adding a connection several times before its turn gives it only one turn. */
  add(connection: RedisConnection): void {
    if (this.#connections.size === 0) setImmediate(() => this.#run())
    this.#connections.add(connection)
  }

  #run(): void {
    const connections = this.#connections
    this.#connections = new Set()
    for (const connection of connections) connection.execute()
    for (const connection of connections) connection.flush()
  }
}
