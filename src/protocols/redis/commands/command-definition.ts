import type { BearerTokens } from '../../../base/options/bearer-token.ts'
import { error, type ProtocolVersion } from '../protocol/reply.ts'
import { WORDS_MAX } from '../resource-limits.ts'

/** For commands with any number of words after their name. */
export const ANY_WORDS = WORDS_MAX - 1

/** What a client has said about itself on this connection. */
export interface ClientState {
  readonly id: number
  version: ProtocolVersion
  /** One character for each byte. */
  name: string
  isAuthenticated: boolean
  /** The token with which it has authenticated. */
  token: string
  /** Whether the connection ends after the replies to its commands. */
  isEnding: boolean
}

/** The node, as far as these commands need it. */
export interface CommandContext {
  readonly nodeName: string
  /** Called for each command, because the tokens may change. Undefined: none is needed. */
  readonly tokens: () => BearerTokens | undefined
  readonly countUnauthorized: (reason: 'missing' | 'wrong') => void
}

/** Where `redis-cli` lists a command. */
export type CommandGroup = 'connection' | 'module' | 'server' | 'transactions'

/** A command that decides no check. */
export interface CommandDefinition {
  readonly group: CommandGroup
  /** The words after the name, as in a manual. */
  readonly syntax: string
  readonly summary: string
  /** Number of words after the name. */
  readonly wordsMin: number
  readonly wordsMax: number
  /** If the first word selects one of several commands: the number of words after each of them. */
  readonly subcommands?: ReadonlyMap<string, number>
  /** Whether clients can use it before they authenticate. */
  readonly isPublic?: true
  /** Returns the reply. `words` follow the name, with one character for each byte. */
  run(client: ClientState, words: readonly string[], context: CommandContext): string
}

/** The error for a command with too few or too many words. */
export function wrongWordCount(name: string, syntax: string): string {
  return error(`ERR wrong number of arguments for '${name}' command: write ${name} ${syntax}`)
}

/** The commands by name, in upper case. */
export type CommandDefinitions = Readonly<Record<string, CommandDefinition>>
