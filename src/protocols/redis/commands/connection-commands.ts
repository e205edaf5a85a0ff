import { currentRelease } from '../../../base/release.ts'
import {
  array,
  bulk,
  error,
  integer,
  map,
  nothing,
  OK,
  status,
  toBytes,
} from '../protocol/reply.ts'
import { CLIENT_NAME_BYTES_MAX } from '../resource-limits.ts'
import {
  ANY_WORDS,
  type ClientState,
  type CommandContext,
  type CommandDefinitions,
} from './command-definition.ts'

/** The release of Redis whose protocol this is. Some clients require a minimum. */
const REDIS_VERSION = '7.2.0'

const SYNTAX_ERROR = error('ERR syntax error')

/**
 * The parameters for `CONFIG GET`. They say that the node has no Redis snapshots and no append-only
 * file.
 */
const PARAMETERS = [
  ['save', ''],
  ['appendonly', 'no'],
] as const

/** Commands that clients send by themselves, and those that people type. */
export const CONNECTION_COMMANDS: CommandDefinitions = {
  AUTH: {
    group: 'connection',
    syntax: '[username] token',
    summary: 'Authenticates with a token of the node. Any username is accepted.',
    wordsMin: 1,
    wordsMax: 2,
    isPublic: true,
    run(client, words, context) {
      const [token = '', username] = words.toReversed()
      return authenticate(client, username, token, context) ?? OK
    },
  },
  HELLO: {
    group: 'connection',
    syntax: '[protover [AUTH username token] [SETNAME clientname]]',
    summary: 'Selects the version of the protocol, and describes the node.',
    wordsMin: 0,
    wordsMax: 6,
    isPublic: true,
    run: greet,
  },
  QUIT: {
    group: 'connection',
    syntax: '',
    summary: 'Closes the connection.',
    wordsMin: 0,
    wordsMax: 0,
    isPublic: true,
    run(client) {
      client.isEnding = true
      return OK
    },
  },
  RESET: {
    group: 'connection',
    syntax: '',
    summary: 'Resets the connection, as if it was new.',
    wordsMin: 0,
    wordsMax: 0,
    isPublic: true,
    run(client, _words, { tokens }) {
      Object.assign(client, { version: 2, name: '', isAuthenticated: tokens() === undefined })
      return status('RESET')
    },
  },
  PING: {
    group: 'connection',
    syntax: '[message]',
    summary: 'Returns PONG, or the message.',
    wordsMin: 0,
    wordsMax: 1,
    run: (_client, [message]) => (message === undefined ? status('PONG') : bulk(message)),
  },
  ECHO: {
    group: 'connection',
    syntax: 'message',
    summary: 'Returns the message.',
    wordsMin: 1,
    wordsMax: 1,
    run: (_client, [message = '']) => bulk(message),
  },
  SELECT: {
    group: 'connection',
    syntax: '0',
    summary: 'Accepts the only database.',
    wordsMin: 1,
    wordsMax: 1,
    run: (_client, [index]) => (index === '0' ? OK : error('ERR DB index is out of range')),
  },
  CLIENT: {
    group: 'connection',
    syntax: 'ID | GETNAME | SETNAME name | SETINFO attribute value | NO-EVICT on | NO-TOUCH on',
    summary: 'Names the connection. Settings of caches have no effect.',
    wordsMin: 1,
    wordsMax: 3,
    subcommands: new Map([
      ['ID', 0],
      ['GETNAME', 0],
      ['SETNAME', 1],
      ['SETINFO', 2],
      ['NO-EVICT', 1],
      ['NO-TOUCH', 1],
    ]),
    run: describeClient,
  },
  CONFIG: {
    group: 'server',
    syntax: 'GET parameter ...',
    summary: 'Returns some parameters that redis-benchmark asks for.',
    wordsMin: 2,
    wordsMax: ANY_WORDS,
    subcommands: new Map([['GET', ANY_WORDS]]),
    run(client, [, ...names]) {
      const known = PARAMETERS.filter(([name]) => names.includes(name))
      return map(
        client.version,
        known.map(([name, value]) => [name, bulk(value)]),
      )
    },
  },
  INFO: {
    group: 'server',
    syntax: '[section ...]',
    summary: 'Describes the node.',
    wordsMin: 0,
    wordsMax: ANY_WORDS,
    run: (_client, _words, { nodeName }) => bulk(toBytes(describeNode(nodeName))),
  },
}

function describeNode(name: string): string {
  const text = `# Server
redis_version:${REDIS_VERSION}
redis_mode:standalone
weir_version:${currentRelease()}
weir_node:${name}

# Persistence
loading:0

# Replication
role:master
`
  return text.replaceAll('\n', '\r\n')
}

/** Returns the error, if there is one. */
function authenticate(
  client: ClientState,
  username: string | undefined,
  token: string,
  { tokens, countUnauthorized }: CommandContext,
): string | undefined {
  const known = tokens()
  if (known === undefined) {
    // Like Redis, which accepts any password for this user if it has none.
    if (username === 'default') return undefined
    // Some clients know this text and continue.
    return error(
      'ERR AUTH called without any password configured for the default user: remove the password, or start the node with --data-token-file',
    )
  }
  if (known.allowsChanges(token)) {
    client.token = token
    client.isAuthenticated = true
    return undefined
  }
  countUnauthorized('wrong')
  return error(
    'WRONGPASS invalid token: send one that is not read-only, from the --redis-token-file of the node, or else its --data-token-file',
  )
}

function greet(client: ClientState, words: readonly string[], context: CommandContext): string {
  const [version, ...settings] = words
  if (version !== undefined && version !== '2' && version !== '3') {
    return error('NOPROTO unsupported protocol version')
  }
  let name: string | undefined
  for (let at = 0; at < settings.length;) {
    const [setting = '', value, token] = settings.slice(at)
    const isAuth = setting.toUpperCase() === 'AUTH' && token !== undefined
    if (!isAuth && (setting.toUpperCase() !== 'SETNAME' || value === undefined)) return SYNTAX_ERROR
    const failure = isAuth ? authenticate(client, value, token, context) : undefined
    if (failure !== undefined) return failure
    if (!isAuth) name = value
    at += isAuth ? 3 : 2
  }
  if (!client.isAuthenticated) {
    context.countUnauthorized('missing')
    return error('NOAUTH authentication required: send HELLO 3 AUTH default <token>')
  }
  const failure = name === undefined ? undefined : setName(client, name)
  if (failure !== undefined) return failure
  if (version !== undefined) client.version = version === '3' ? 3 : 2
  return map(client.version, [
    ['server', bulk('weir')],
    ['version', bulk(REDIS_VERSION)],
    ['proto', integer(client.version)],
    ['id', integer(client.id)],
    ['mode', bulk('standalone')],
    ['role', bulk('master')],
    ['modules', array([])],
  ])
}

function describeClient(client: ClientState, [subcommand = '', name = '']: readonly string[]) {
  switch (subcommand.toUpperCase()) {
    case 'ID':
      return integer(client.id)
    case 'GETNAME':
      return client.name === '' ? nothing(client.version) : bulk(client.name)
    case 'SETNAME':
      return setName(client, name) ?? OK
    default:
      return OK
  }
}

/** Returns the error, if there is one. */
function setName(client: ClientState, name: string): string | undefined {
  if (name.length > CLIENT_NAME_BYTES_MAX || !PRINTABLE.test(name)) {
    return error(
      `ERR Client names cannot contain spaces, newlines or special characters, or more than ${CLIENT_NAME_BYTES_MAX} bytes`,
    )
  }
  client.name = name
  return undefined
}

const PRINTABLE = /^[!-~]*$/
