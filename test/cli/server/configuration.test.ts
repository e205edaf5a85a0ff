import { homedir, hostname } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { NONE, variableName } from '../../../src/base/options/option-text.ts'
import {
  loadConfiguration,
  type OptionSources,
  OptionsError,
} from '../../../src/cli/server/configuration.ts'
import { translateVariables } from '../../../src/cli/server/ratelimit-variables.ts'
import { OPTION_NAMES, OPTIONS } from '../../../src/compose/options/option-table.ts'
import { KEYS_MAX } from '../../../src/index.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { write } = temporaryFolder()

const file = (text: string) => write('weir.yaml', text)

function optionsOf(sources: Partial<OptionSources>) {
  return loadConfiguration({
    variables: {},
    ...sources,
    flags: { rules: 'rules.yaml', ...sources.flags },
  }).options
}

function problemOf(sources: Partial<OptionSources>): string {
  try {
    optionsOf(sources)
  } catch (error) {
    if (error instanceof OptionsError) return error.message
    throw error
  }
  return ''
}

const DEFAULTS = {
  name: hostname(),
  listen: ['127.0.0.1:8080'],
  rls: null,
  rlsHttp: null,
  rlsMetrics: null,
  redis: null,
  redisRule: null,
  redisTokenFile: null,
  dataTokenFile: null,
  openAccess: false,
  admin: '127.0.0.1:9090',
  adminTokenFile: null,
  tlsCert: null,
  tlsKey: null,
  tlsClientCa: null,
  tlsListeners: ['listen', 'rls', 'redis', 'admin'],
  drainMs: 0,
  peerListen: '127.0.0.1:4001',
  advertise: [],
  clusterName: 'weir',
  secret: null,
  secretFile: null,
  allowPeers: [],
  seeds: [],
  waitForSeeds: true,
  startWaitMs: 30_000,
  seedsListAllNodes: false,
  ignoreEvidence: [],
  rules: 'rules.yaml',
  rlsConfig: null,
  rlsConfigCa: null,
  rlsConfigCert: null,
  rlsConfigKey: null,
  rlsConfigServerName: null,
  rlsConfigNodeId: 'default',
  dataDir: null,
  gossipIntervalMs: 500,
  fanout: 3,
  copies: 'auto',
  region: null,
  zone: null,
  capacity: 1,
  forwardTimeoutMs: 150,
  forgetAfterMs: 600_000,
  limitsWaitMs: 30_000,
  limitKeys: 'text',
  keysMax: KEYS_MAX,
  usageMb: 16,
  headers: 'draft-11',
  mode: null,
  trustedProxies: ['127.0.0.0/8', '::1/128'],
  clientAddressHeader: null,
  tenantKey: null,
  workers: 1,
  logLevel: 'info',
  logKeys: 'hash',
}

describe('options', () => {
  it('listen only on loopback by default', () => {
    expect(optionsOf({})).toEqual(DEFAULTS)
  })

  it('come from the flag, then the variable, then the file, then the default', () => {
    const config = file('fanout: 4\nkeysMax: 4000\nheaders: legacy\n')
    const flags = { config, fanout: '6' }
    const variables = { WEIR_FANOUT: '5', WEIR_KEYS_MAX: '5000' }
    const { fanout, keysMax, headers, logLevel } = optionsOf({ flags, variables })
    expect({ fanout, keysMax, headers, logLevel }).toEqual({
      fanout: 6,
      keysMax: 5_000,
      headers: 'legacy',
      logLevel: 'info',
    })
  })

  it('can come from a file that a variable names', () => {
    const variables = { WEIR_CONFIG: file('name: from-file\n') }
    expect(optionsOf({ variables }).name).toBe('from-file')
  })

  it.each(['~', '$HOME', `\${HOME}`])('can have a path that begins with %s', (home) => {
    const config = file(`dataDir: ${home}/weir\ntlsCert: "${home}"\ntlsKey: ./~/key\n`)
    expect(optionsOf({ flags: { config } })).toMatchObject({
      dataDir: join(homedir(), 'weir'),
      tlsCert: homedir(),
      tlsKey: './~/key',
    })
  })

  it.for([
    ['WEIR_ZONE', ''],
    ['WEIR_ZONE', ' \r'],
    ['WEIR_REGION', '""'],
  ] as const)('warn that %s=%j leaves its option off', ([name, value]) => {
    const { warnings } = loadConfiguration({ flags: { rules: 'a' }, variables: { [name]: value } })
    expect(warnings).toMatchObject([{ place: `${name}:`, code: 'variable_empty' }])
  })

  it.for(['WEIR_SEEDS', 'WEIR_DATA_TOKEN_FILE', 'WEIR_DATA_DIR', 'WEIR_TLS_CLIENT_CA'])(
    'refuse an empty %s, which would leave a protection off',
    (name) => {
      const load = (value: string) =>
        loadConfiguration({ flags: { rules: 'a' }, variables: { [name]: value } })
      expect(() => load('')).toThrow(new RegExp(`^${name}: .* or none if that is intended`))
      expect(load('none').warnings).toEqual([])
    },
  )

  it('do not warn of an empty variable if its option has a value anyway', () => {
    const variables = { WEIR_ZONE: '', WEIR_FANOUT: '', WEIR_REGION: 'none' }
    expect(loadConfiguration({ flags: { rules: 'a', zone: 'b' }, variables }).warnings).toEqual([])
  })

  it('of weir ratelimit warn only of empty variables that the operator has set', () => {
    const variables = translateVariables({
      WEIR_ZONE: '',
      CONFIG_TYPE: 'GRPC_XDS_SOTW',
      CONFIG_GRPC_XDS_SERVER_USE_TLS: 'true',
    })
    expect(loadConfiguration({ flags: {}, variables }).warnings).toMatchObject([
      { place: 'WEIR_ZONE:' },
    ])
  })

  it('ignore an empty variable', () => {
    expect(optionsOf({ variables: { WEIR_FANOUT: '', WEIR_REDIS: '' } }).fanout).toBe(3)
  })

  it.each(['127.0.0.1:9091\r', '"127.0.0.1:9091"', "'127.0.0.1:9091'\r\n", ' 127.0.0.1:9091 '])(
    'can come from a file of variables: %j',
    (text) => {
      expect(optionsOf({ variables: { WEIR_ADMIN: text } }).admin).toBe('127.0.0.1:9091')
      expect(optionsOf({ flags: { admin: text } }).admin).toBe('127.0.0.1:9091')
    },
  )

  it.each([
    'LOCALHOST:9091',
    'localhost.:9091',
    '[0:0:0:0:0:0:0:1]:9091',
    '[::ffff:127.0.0.1]:9091',
  ])('can name this machine as %s', (address) => {
    const options = { admin: address, peerListen: address, seeds: address }
    expect(problemOf({ flags: options })).toBe('')
  })

  it('with several values are comma separated, or lists in the file', () => {
    const listen = ['127.0.0.1:0', 'unix:/run/weir.sock']
    expect(optionsOf({ flags: { listen: listen.join(', ') } }).listen).toEqual(listen)
    const config = file(`listen: [${listen.join(', ')}]\nseeds: weir-2:4001\nsecretFile: a.key\n`)
    expect(optionsOf({ flags: { config } })).toMatchObject({ listen, seeds: ['weir-2:4001'] })
  })

  it('take the cluster key from its variable, and from no file', () => {
    const secret = 'a'.repeat(64)
    expect(optionsOf({ variables: { WEIR_SECRET: secret } })).toMatchObject({ secret })
    const problem = problemOf({ flags: { config: file(`secret: ${secret}\n`) } })
    expect(problem).toContain('set the variable WEIR_SECRET')
    expect(problem).not.toContain(secret)
  })

  it('are cleared by the value none', () => {
    const config = file('seeds: [weir-2:4001]\ndataDir: data\n')
    const flags = { config, seeds: 'none', dataDir: 'none', peerListen: 'none' }
    expect(optionsOf({ flags })).toMatchObject({ seeds: [], dataDir: null, peerListen: null })
  })
})

it('may be true and false in the file, without quotes', () => {
  const config = file('waitForSeeds: false\n')
  expect(optionsOf({ flags: { config } })).toMatchObject({ waitForSeeds: false })
})

it.each([
  ['name: 007', 'name', '007'],
  ['name: 1.10', 'name', '1.10'],
  ['clusterName: "1.10"', 'clusterName', '1.10'],
  ['clusterName: 2026', 'clusterName', '2026'],
  ['keysMax: 1e6', 'keysMax', 1_000_000],
] as const)('reads an option that looks like a number: %s', (text, name, value) => {
  const flags = { rules: 'rules.yaml', config: file(`${text}\n`) }
  const configuration = loadConfiguration({ variables: {}, flags })
  expect(configuration.options[name]).toBe(value)
  expect(configuration.warnings).toEqual([])
})

it.each([
  ['clusterName', '1.10', '1.1'],
  ['dataDir', '0x10', '16'],
  ['zone', '01', '1'],
  ['name', '+1', '1'],
])('refuses %s: %s, which YAML reads as another text', (name, written, read) => {
  const flags = { rules: 'rules.yaml', config: file(`${name}: ${written}\n`) }
  expect(() => loadConfiguration({ variables: {}, flags })).toThrow(
    `YAML reads ${name} ${written} as "${read}": quote the value that you mean [unquoted_text]`,
  )
})

it('accepts copies as a word or a number', () => {
  const copiesOf = (copies: string) => optionsOf({ flags: { copies } }).copies
  expect(['auto', 'all', '2', '16'].map(copiesOf)).toEqual(['auto', 'all', 2, 16])
})

const errors: [what: string, sources: Partial<OptionSources>, message: string][] = [
  [
    'a number too small',
    { flags: { keysMax: '0' } },
    '--keys-max: "0" must be a whole number from',
  ],
  [
    'a number in words',
    { variables: { WEIR_FANOUT: 'all' } },
    'WEIR_FANOUT: "all" must be a whole',
  ],
  ['too few copies', { flags: { copies: '1' } }, '--copies: "1" must be a whole number from 2'],
  ['a misspelt word', { flags: { logLevel: 'dbug' } }, '(did you mean "debug"?)'],
  ['an address without a port', { flags: { listen: 'localhost' } }, '--listen: listen address'],
  ['no address', { flags: { listen: 'none' } }, 'must name at least one address'],
  ['an invalid seed', { flags: { seeds: 'a:1,b' } }, '--seeds: seed "b"'],
  ['an invalid peer id', { flags: { allowPeers: 'n1' } }, '--allow-peers: "n1" is no id of a peer'],
  ['a name with spaces', { flags: { name: 'my node' } }, '--name: "my node" must be letters'],
  [
    'a server of limits without a port',
    { flags: { rlsConfig: 'xds://gateway' } },
    '--rls-config: "xds://gateway" is not valid: write xds://host:port',
  ],
  [
    'a certificate for a server of limits without TLS',
    { flags: { rlsConfig: 'xds://gateway:18001', rlsConfigCa: 'ca.crt' } },
    '--rls-config-ca: the connection has no TLS: write xdss:// in --rls-config',
  ],
  [
    'a certificate for a server of limits without its key',
    { flags: { rlsConfig: 'xdss://gateway:18001', rlsConfigCert: 'tls.crt' } },
    '--rls-config-cert: --rls-config-key is missing',
  ],
  ['an empty path', { flags: { rules: '' } }, '--rules: the path is empty'],
  [
    'a file that is missing',
    { flags: { config: '/nowhere.yaml' } },
    '/nowhere.yaml cannot be read',
  ],
  [
    'seeds of a node without peers',
    { flags: { peerListen: 'none', seeds: 'a:1' } },
    '--seeds: seeds have no effect with --peer-listen none',
  ],
  [
    'hashes of keys without a secret',
    { flags: { limitKeys: 'hash' } },
    '--limit-keys: without a secret, everybody could find short keys by trying',
  ],
]

describe('an error in the options has a place and a message', () => {
  it.each(errors)('%s', (_, sources, message) => {
    expect(problemOf(sources)).toContain(message)
  })

  it('in the file, with line and column, together with all others', () => {
    const config = file('fanuot: 3\nkeysMax: many\nlisten: { host: x }\nfanout: 99\n')
    expect(problemOf({ flags: { config } }).split('\n')).toEqual([
      `${config}:1:1 unknown option "fanuot" (did you mean "fanout"?) [unknown_property]`,
      `${config}:3:9 listen must be a single value or a list of addresses [wrong_type]`,
      expect.stringContaining(`${config}:4:9 fanout: "99" must be a whole number from 1 to 12`),
      expect.stringContaining(`${config}:2:10 keysMax: "many" must be a whole number`),
    ])
  })

  it('for a syntax error in the file', () => {
    expect(problemOf({ flags: { config: file('- a\n') } })).toContain(
      'must be a mapping of options',
    )
    expect(problemOf({ flags: { config: file('a: [\n') } })).toContain('weir.yaml:2:1')
  })

  it('if there are no rules', () => {
    expect(() => loadConfiguration({ flags: {}, variables: {} })).toThrow(
      'no rules: pass --rules <file> or set WEIR_RULES',
    )
  })
})

describe('a peer address', () => {
  it.each([
    ':4001',
    '0.0.0.0:4001',
    '10.0.0.5:4001',
    '[::]:4001',
    '/ip4/0.0.0.0/tcp/4001',
    'weir-1:4001',
  ])('that other machines can reach needs a shared key: %s', (peerListen) => {
    expect(problemOf({ flags: { peerListen } })).toContain('without a shared key anyone could join')
    expect(optionsOf({ flags: { peerListen, secretFile: 'secret.key' } }).peerListen).toBe(
      peerListen,
    )
  })

  it.each([
    '127.0.0.1:0',
    '127.9.9.9:4001',
    '[::1]:4001',
    'localhost:4001',
    '/ip4/127.0.0.1/tcp/0',
  ])('on loopback needs no shared key: %s', (peerListen) => {
    expect(optionsOf({ flags: { peerListen } }).peerListen).toBe(peerListen)
  })
})

describe('variables', () => {
  it.for([
    ['WEIR_DATA_TOKENFILE', ' (did you mean WEIR_DATA_TOKEN_FILE?)'],
    ['weir_data_token_file', ' (did you mean WEIR_DATA_TOKEN_FILE?)'],
    ['WEIR_XYZZY', ': unset it, or give it a name without WEIR_'],
  ] as const)('that are unknown stop the start: %s', ([name, fix]) => {
    const variables = { [name]: 'x', HOME: '/', WEIR_CONFIG: '', WEIR_URL: 'u', WEIR_TOKEN: 't' }
    expect(() => loadConfiguration({ flags: { rules: 'r' }, variables })).toThrow(
      expect.objectContaining({
        message: `${name}: the variable is unknown${fix} [variable_unknown]`,
      }),
    )
  })

  it('that Kubernetes sets for a Service are harmless', () => {
    const variables = {
      WEIR_PORT: 'tcp://10.96.0.7:8080',
      WEIR_PORT_8080_TCP: 'tcp://10.96.0.7:8080',
      WEIR_PORT_8080_TCP_ADDR: '10.96.0.7',
      WEIR_PORT_8080_TCP_PORT: '8080',
      WEIR_PORT_8080_TCP_PROTO: 'tcp',
      WEIR_SERVICE_HOST: '10.96.0.7',
      WEIR_SERVICE_PORT: '8080',
      WEIR_SERVICE_PORT_HTTP: '8080',
      WEIR_WEST_PORT: 'udp://10.96.0.8:53',
      WEIR_WEST_SERVICE_HOST: '10.96.0.8',
    }
    expect(loadConfiguration({ flags: { rules: 'r' }, variables }).warnings).toEqual([])
    // A person has set this one.
    const mistaken = { ...variables, WEIR_ADMIN_PORT: '9090' }
    expect(() => loadConfiguration({ flags: { rules: 'r' }, variables: mistaken })).toThrow(
      /^WEIR_ADMIN_PORT:.*$/,
    )
  })

  it('exist for every option and accept its default', () => {
    const variables = Object.fromEntries(
      OPTION_NAMES.map((name) => [variableName(name), OPTIONS[name].defaultText ?? NONE]),
    )
    const { options, warnings } = loadConfiguration({ flags: { rules: 'r' }, variables })
    expect(warnings).toEqual([])
    expect(options).toEqual(optionsOf({ flags: { rules: 'r' } }))
  })
})
