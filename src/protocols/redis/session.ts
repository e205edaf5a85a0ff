import type { BearerTokens } from '../../base/options/bearer-token.ts'
import type { RuleCheck } from '../../rules/evaluation/rule-answer.ts'
import type { TenantHash } from '../server/overload/tenant-usage.ts'
import type {
  ClientState,
  CommandContext,
  CommandDefinition,
} from './commands/command-definition.ts'
import { findCommand, findMistake } from './commands/command-table.ts'
import { OVERLOADED, THROTTLE, type Throttle } from './commands/throttle.ts'
import { CommandParser } from './protocol/command-parser.ts'
import { arrayHeader, error, OK, status } from './protocol/reply.ts'
import { TRANSACTION_BYTES_MAX } from './resource-limits.ts'

export interface SessionContext extends CommandContext {
  readonly throttle: Throttle
}

/** A reply, or the check that it depends on. */
export type RedisReply = string | RuleCheck

const NO_HTTP = error('ERR this address is for Redis clients, not for HTTP: that is --listen')
/** The words with which requests of browsers and their lines begin. */
const HTTP_WORDS = ['POST', 'HOST:']

/** Executes the commands of one connection. */
export class Session {
  readonly client: ClientState
  readonly #context: SessionContext
  #transaction: Transaction | undefined
  readonly #address: string | undefined
  #tenant: TenantHash | undefined
  /** The tokens at the time of the last command. */
  #tokens: BearerTokens | undefined

  /** `address`: that of the client. A Unix socket has none. */
  constructor(id: number, context: SessionContext, address: string | undefined) {
    const isAuthenticated = context.tokens() === undefined
    this.client = { id, version: 2, name: '', isAuthenticated, token: '', isEnding: false }
    this.#context = context
    this.#address = address
    this.#tenant = context.throttle.tenantOf('', address)
  }

  /** Adds the reply to a command. That of a transaction has several parts. */
  execute(command: CommandParser, replies: RedisReply[]): void {
    const tokens = this.#context.tokens()
    if (tokens !== this.#tokens) {
      this.#tokens = tokens
      this.client.isAuthenticated &&= tokens?.allowsChanges(this.client.token) ?? true
    }
    const runsChecks = this.client.isAuthenticated && this.#transaction === undefined
    if (!runsChecks || !command.isWord(0, THROTTLE)) {
      this.#executeNamed(command.bytes(0).toUpperCase(), command, replies)
    } else if (this.#context.throttle.isShed(this.#tenant)) replies.push(OVERLOADED)
    else replies.push(this.#context.throttle.prepare(command))
  }

  #executeNamed(name: string, command: CommandParser, replies: RedisReply[]): void {
    if (HTTP_WORDS.includes(name)) {
      // A website could send checks to this machine, hidden in the body of a request.
      this.client.isEnding = true
      replies.push(NO_HTTP)
    } else if (!this.client.isAuthenticated && findCommand(name)?.isPublic !== true) {
      this.#context.countUnauthorized('missing')
      replies.push(error('NOAUTH Authentication required.'))
    } else if (name === 'EXEC' && this.#transaction !== undefined) {
      this.#executeTransaction(this.#transaction, command, replies)
    } else replies.push(this.#answer(name, command))
  }

  #executeTransaction(transaction: Transaction, exec: CommandParser, replies: RedisReply[]): void {
    this.#transaction = undefined
    if (transaction.isIncomplete || exec.wordCount > 1) {
      replies.push(error('EXECABORT Transaction discarded because of previous errors.'))
      return
    }
    replies.push(arrayHeader(transaction.length))
    transaction.run((command) => this.execute(command, replies))
  }

  #answer(name: string, command: CommandParser): string {
    const transaction = this.#transaction
    const words = Array.from({ length: command.wordCount - 1 }, (_, at) => command.bytes(at + 1))
    const mistake = findMistake(name, words)
    if (mistake !== undefined) return transaction?.refuse(mistake) ?? mistake
    switch (name) {
      case 'MULTI':
        if (transaction !== undefined) return error('ERR MULTI calls can not be nested')
        this.#transaction = new Transaction()
        return OK
      case 'EXEC':
        return error('ERR EXEC without MULTI')
      case 'DISCARD':
        this.#transaction = undefined
        return transaction === undefined ? error('ERR DISCARD without MULTI') : OK
      case 'RESET':
      case 'QUIT':
        this.#transaction = undefined
        return this.#run(name, words)
      default:
        return transaction?.add(command) ?? this.#run(name, words)
    }
  }

  #run(name: string, words: readonly string[]): string {
    const { client } = this
    const formerName = client.name
    const reply = (findCommand(name) as CommandDefinition).run(client, words, this.#context)
    if (client.name !== formerName) {
      this.#tenant = this.#context.throttle.tenantOf(client.name, this.#address)
    }
    return reply
  }
}

const QUEUED = status('QUEUED')
const TOO_LONG = error(
  `ERR a transaction has at most ${TRANSACTION_BYTES_MAX} bytes: send a pipeline without MULTI`,
)

/** The commands between MULTI and EXEC. */
class Transaction {
  readonly #commands: Buffer[] = []
  #bytes = 0
  #isIncomplete = false

  /** Whether a command was refused, so that none may run. */
  get isIncomplete(): boolean {
    return this.#isIncomplete
  }

  get length(): number {
    return this.#commands.length
  }

  /** Notes that a command was refused, and returns its error. */
  refuse(error: string): string {
    this.#isIncomplete = true
    return error
  }

  /** Adds a command, and returns the reply to it. */
  add(command: CommandParser): string {
    const copy = command.copy()
    this.#bytes += copy.length
    if (this.#bytes > TRANSACTION_BYTES_MAX) return this.refuse(TOO_LONG)
    this.#commands.push(copy)
    return QUEUED
  }

  /** Calls `execute` for each command. */
  run(execute: (command: CommandParser) => void): void {
    const parser = new CommandParser()
    parser.push(Buffer.concat(this.#commands))
    while (parser.next() === 'command') execute(parser)
  }
}
