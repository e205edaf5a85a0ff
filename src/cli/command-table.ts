import { Argument, Option } from 'commander'
import {
  ADMIN,
  AUTHOR,
  BURST,
  CHECKED_KEY,
  COST,
  type CommandDefinition,
  DESCRIPTOR,
  DRY_RUN,
  LIMITS,
  OUTPUT,
  PRIORITY,
  pairsOption,
  parseLimits,
  percentage,
  RULE,
  SELECTION,
  sinceOption,
  URL,
  wholeNumber,
} from './command-options.ts'

const REQUEST_LIMITS = new Option(
  '--limits <limits>',
  'limits of the key, for rules with limits_from_request: a rate such as 5000/m, a list in JSON, or unlimited',
).argParser(parseLimits)

const ID = new Argument('[id]', 'the id, instead of --rule and --key')
const SECRET_FILE = new Argument('<file>', 'the secret file of the nodes')
const READ_SECRET_FILE = new Argument(
  '<file>',
  'the secret file of the nodes; - for standard input',
)
const UNTIL = new Option(
  '--until <time>',
  'when the former limits apply again: a time, a duration such as 2h, or after a day such as 2026-12-31, in UTC (default: never)',
)
const BILLING_DAY = new Option(
  '--billing-day <date>',
  'the start of the subscription of the key, such as 2026-01-31, for rules with billing_day (default: that of each check)',
)
const GRANT = [
  ...ADMIN,
  ...CHECKED_KEY,
  new Option(
    '--id <text>',
    'names the grant, such as a ticket; a key gets each id once',
  ).makeOptionMandatory(),
]
const CHANGE = [...AUTHOR, DRY_RUN]
const WAITING_CHANGE = [...CHANGE, new Option('--wait-all', 'wait until all nodes have the change')]

const MEMBERS_TIMEOUT = new Option(
  '--timeout <seconds>',
  'how long to wait for the node, and for members that change or do not answer',
)
  .argParser(wholeNumber(0, 3_600))
  .default(60)

function limitOption(description: string, max: number, fallback: number): Option {
  return new Option('--limit <count>', description).argParser(wholeNumber(1, max)).default(fallback)
}

const ROLLOUT = [
  ...ADMIN,
  OUTPUT,
  new Option('--rule <name>', 'the rule whose limits change'),
  new Option('--tier <name>', 'the tier, instead of a rule'),
]

/** The headings of `weir --help`, and the commands below each. */
export const COMMAND_GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Run nodes': ['dev', 'serve', 'keygen', 'ratelimit'],
  'Check a key': ['check', 'peek', 'gate', 'explain'],
  'Prepare rules': ['rules', 'suggest', 'compare', 'sim'],
  'Change limits at run time': ['limits', 'rollout', 'adapt', 'reset'],
  'See who is limited': ['top', 'tail', 'usage', 'invoices', 'quotas'],
  'Operate a cluster': ['doctor', 'cluster', 'events', 'keyring', 'backup', 'restore'],
}

/** By all words after `weir`. */
export const COMMANDS: Readonly<Record<string, CommandDefinition>> = {
  serve: {
    description: 'run one node',
    // The options of a node follow. See `compose/options/option-table.ts`.
    options: [
      new Option('--config <file>', 'YAML file with these options (WEIR_CONFIG)'),
      new Option('--json', 'print the addresses of the node as one line of JSON'),
    ],
    load: async () => (await import('./commands/serve.ts')).serve,
  },
  ratelimit: {
    description: 'run one node with the environment variables of envoyproxy/ratelimit',
    load: async () => (await import('./commands/ratelimit.ts')).ratelimit,
  },
  dev: {
    description: 'run a local cluster to try Weir; each node is a process',
    options: [
      new Option('--nodes <count>', 'number of nodes').argParser(wholeNumber(1, 16)).default(3),
      new Option('--rules <file>', 'the rules file (default: demo rules)'),
      new Option(
        '--port <port>',
        'port for checks of the first node; each further node uses the next port; 0 for free ports (default: 8080, if it is free)',
      ).argParser(wholeNumber(0, 65_535)),
      new Option('--json', 'print the nodes and the rules as one line of JSON'),
    ],
    load: async () => (await import('./commands/dev.ts')).dev,
  },
  check: {
    description: 'check a key against a rule, and take tokens if the limit allows it',
    options: [...CHECKED_KEY, ...URL, COST, PRIORITY, DESCRIPTOR, REQUEST_LIMITS],
    load: async () => (await import('./commands/check.ts')).check,
  },
  gate: {
    description:
      'check a key like a proxy does: print the status and the header fields for the client',
    options: [...CHECKED_KEY, ...URL, COST, PRIORITY],
    load: async () => (await import('./commands/gate.ts')).gate,
  },
  peek: {
    description: 'show how many tokens a key has left, without taking any',
    options: [...CHECKED_KEY, ...URL, DESCRIPTOR, REQUEST_LIMITS],
    load: async () => (await import('./commands/check.ts')).peek,
  },
  explain: {
    description: 'explain the decision about a key or a request: rules, counts and owner',
    options: [
      ...URL,
      new Option('--rule <name>', 'the rule (default: all rules that match the request)'),
      new Option('--key <key>', 'who is limited'),
      new Option('--method <method>', 'the method of a request'),
      new Option('--path <path>', 'its path'),
      new Option('--host <host>', 'its host'),
      new Option('--ip <address>', 'the address of its client'),
      pairsOption('--header <name=value>', 'a header field of the request'),
      pairsOption('--descriptor <name=value>', 'any other fact that the rules use'),
      new Option(
        '--domain <name>',
        'the domain of an Envoy descriptor with these names and values',
      ),
      REQUEST_LIMITS,
      OUTPUT,
    ],
    load: async () => (await import('./commands/explain.ts')).explain,
  },
  reset: {
    description: 'reset a key: give back all its tokens and end a block by its rule',
    options: [...CHECKED_KEY, ...ADMIN, DESCRIPTOR],
    load: async () => (await import('./commands/reset.ts')).reset,
  },
  top: {
    description: 'list the keys that are refused most in the last minutes, on all nodes',
    options: [
      ...ADMIN,
      new Option('--rule <name>', 'only the keys of this rule'),
      new Option('--used', 'list the keys that have used most tokens instead'),
      limitOption('keys of each rule', 100, 10),
      new Option('--watch', 'show the list again every two seconds, until it is interrupted'),
      OUTPUT,
    ],
    load: async () => (await import('./commands/top.ts')).showTopKeys,
  },
  usage: {
    description:
      'show what a key has used in the last 30 days, without the present minute, on all nodes',
    options: [
      ...ADMIN,
      RULE,
      new Option('--key <text>', 'who is limited').makeOptionMandatory(),
      new Option('--tier <name>', 'the tier of the key (default: what its counts show)'),
      sinceOption('24h'),
      OUTPUT,
    ],
    load: async () => (await import('./commands/usage.ts')).showUsage,
  },
  invoices: {
    description: 'print as CSV what a list of customers has used in the period that has ended',
    parameters: [
      new Argument(
        '<file>',
        'one key in each line, or CSV with the column key and descriptors; - for standard input',
      ),
    ],
    options: [
      ...URL,
      RULE,
      new Option('--key-column <name>', 'the column with the keys (default: key)'),
      DESCRIPTOR,
      REQUEST_LIMITS,
      new Option('--out <file>', 'write to a file (default: print)'),
      new Option(
        '--spreadsheet',
        'write keys such as 00123 so that a spreadsheet opens them as text',
      ),
    ],
    load: async () => (await import('./commands/invoices/invoices.ts')).invoices,
  },
  suggest: {
    description: 'suggest a limit by what the keys of a rule have used',
    options: [
      ...ADMIN,
      RULE,
      new Option('--per <period>', 'the period of the limit')
        .choices(['minute', 'hour', 'day'])
        .default('minute'),
      new Option('--refuse <percent>', 'how many of the keys it may refuse')
        .argParser(percentage)
        .default(0.1),
      sinceOption('24h'),
      new Option('--log <file>', 'read an access log instead of asking the nodes'),
      new Option('--rules <file>', 'the rules that say whose requests these are'),
      OUTPUT,
    ],
    load: async () => (await import('./commands/suggest.ts')).suggestLimit,
  },
  events: {
    description: 'list what has happened in the cluster in the last 30 days',
    options: [...ADMIN, limitOption('the latest events', 500, 50), sinceOption('30d'), OUTPUT],
    load: async () => (await import('./commands/events.ts')).showEvents,
  },
  tail: {
    description: 'show who is refused on all nodes from now on, until it is interrupted',
    options: [...ADMIN, new Option('--rule <name>', 'only the refusals of this rule'), OUTPUT],
    load: async () => (await import('./commands/tail.ts')).followRefusals,
  },
  compare: {
    description: 'show how often all nodes and another limiter decide equally, and where not',
    options: [
      ...ADMIN,
      new Option('--rule <name>', 'only this rule'),
      limitOption('keys of each rule', 100, 10),
      OUTPUT,
    ],
    load: async () => (await import('./commands/compare.ts')).showComparison,
  },
  limits: {
    description: 'show and change limits on all nodes, without changing the rules file',
  },
  'limits list': {
    description: 'list the limits that are set at run time',
    options: [
      ...SELECTION,
      new Option('--all', 'also list the limits of the rules file'),
      limitOption('maximum number', 1_000_000, 1_000),
    ],
    load: async () => (await import('./commands/limits/list.ts')).listLimits,
  },
  'limits get': {
    description: 'show the limits of a key, a rule or a tier',
    parameters: [ID],
    options: SELECTION,
    load: async () => (await import('./commands/limits/list.ts')).showLimits,
  },
  'limits set': {
    description: 'set the limits of a key, a rule or a tier',
    options: [...SELECTION, LIMITS, BURST, BILLING_DAY, UNTIL, ...WAITING_CHANGE],
    load: async () => (await import('./commands/limits/set.ts')).setLimits,
  },
  'limits block': {
    description: 'deny all checks of a key',
    options: [
      ...ADMIN,
      OUTPUT,
      RULE,
      new Option('--key <key>', 'who is blocked').makeOptionMandatory(),
      UNTIL,
      ...WAITING_CHANGE,
    ],
    load: async () => (await import('./commands/limits/set.ts')).blockKey,
  },
  'limits grant': {
    description: 'give a key extra tokens until its quota renews; its plan and its usage stay',
    options: [
      ...GRANT,
      new Option('--amount <tokens>', 'how many more')
        .argParser(wholeNumber(1, 2 ** 32 - 1))
        .makeOptionMandatory(),
      new Option(
        '--per <unit>',
        'the calendar limit to raise, if there are several, such as month',
      ),
      new Option(
        '--billing-day <date>',
        'for rules with billing_day: the date that the checks of the key have',
      ),
      new Option('--tier <name>', 'the tier of the key, if the tiers renew at different times'),
      DESCRIPTOR,
      REQUEST_LIMITS,
      ...WAITING_CHANGE,
    ],
    load: async () => (await import('./commands/limits/grants.ts')).giveGrant,
  },
  'limits grants': {
    description: 'list the active grants',
    options: [
      ...ADMIN,
      OUTPUT,
      new Option('--rule <name>', 'only those of this rule'),
      new Option('--key <key>', 'only those of this key, also ended and revoked ones'),
    ],
    load: async () => (await import('./commands/limits/grants.ts')).showGrants,
  },
  'limits revoke': {
    description: 'take a grant back',
    options: [...GRANT, ...WAITING_CHANGE],
    load: async () => (await import('./commands/limits/grants.ts')).revokeGrant,
  },
  'limits rm': {
    description: 'end a block or remove limits: the former ones apply again',
    parameters: [ID],
    options: [...SELECTION, ...WAITING_CHANGE],
    load: async () => (await import('./commands/limits/set.ts')).removeLimits,
  },
  'limits undo': {
    description: 'undo the last change',
    parameters: [ID],
    options: [
      ...SELECTION,
      new Option('--import <name>', 'undo a whole import, with the name that it has printed'),
      ...WAITING_CHANGE,
    ],
    load: async () => (await import('./commands/limits/set.ts')).undoChange,
  },
  'limits history': {
    description: 'show who has changed limits, when and why',
    parameters: [ID],
    options: [...SELECTION, limitOption('maximum number of changes', 1_000, 100)],
    load: async () => (await import('./commands/limits/history.ts')).showHistory,
  },
  'limits import': {
    description: 'set the limits in a file of any size',
    parameters: [
      new Argument('<file>', 'JSON lines, or CSV from a spreadsheet; - for standard input'),
    ],
    options: [
      ...ADMIN,
      OUTPUT,
      ...CHANGE,
      new Option('--skip-invalid', 'set the other limits, even if some lines are invalid'),
    ],
    load: async () => (await import('./commands/limits/import.ts')).importFile,
  },
  'limits export': {
    description: 'print all limits that are set at run time, for "weir limits import"',
    options: [
      ...ADMIN,
      new Option('--format <format>', 'JSON lines, or CSV for spreadsheets')
        .choices(['ndjson', 'csv'])
        .default('ndjson'),
      new Option('--out <file>', 'write to a file (default: print)'),
    ],
    load: async () => (await import('./commands/limits/export.ts')).exportFile,
  },
  rollout: {
    description: 'change the limits of a rule or tier for 10 % of the keys first',
  },
  'rollout start': {
    description: 'start to change limits',
    options: [
      ...ROLLOUT,
      LIMITS,
      BURST,
      new Option('--observe <time>', 'how long both groups of keys are compared').default('30m'),
      DRY_RUN,
      ...AUTHOR,
    ],
    load: async () => (await import('./commands/rollout.ts')).startRollout,
  },
  'rollout status': {
    description: 'compare the checks of both groups of keys',
    options: ROLLOUT,
    load: async () => (await import('./commands/rollout.ts')).showRollouts,
  },
  'rollout promote': {
    description: 'apply the new limits to all keys now',
    options: [...ROLLOUT, ...AUTHOR],
    load: async () => (await import('./commands/rollout.ts')).promoteRollout,
  },
  'rollout abort': {
    description: 'end it: the former limits apply again',
    options: [...ROLLOUT, ...AUTHOR],
    load: async () => (await import('./commands/rollout.ts')).abortRollout,
  },
  adapt: {
    description: 'show the adaptive limits, or freeze, end or resume one',
    parameters: [
      new Argument(
        '[order]',
        'freeze: the percent stays; end: the full limit applies; resume: it adapts again',
      ).choices(['freeze', 'end', 'resume']),
    ],
    options: [
      ...ADMIN,
      new Option('--rule <name>', 'the rule'),
      new Option('--for <time>', 'how long the order lasts, at most 1d (default: 1h)'),
      OUTPUT,
    ],
    load: async () => (await import('./commands/limits/adapt.ts')).adapt,
  },
  quotas: {
    description: 'list the Envoy quotas and their usage, on all nodes',
    options: [
      ...ADMIN,
      new Option('--rule <name>', 'only the keys of this rule'),
      new Option('--key <key>', 'only this key'),
      limitOption('the busiest keys', 100, 10),
      OUTPUT,
    ],
    load: async () => (await import('./commands/limits/quotas.ts')).showQuotas,
  },
  cluster: {
    description: 'show a cluster, and forget or join members',
  },
  'cluster status': {
    description: 'show the members as this node sees them',
    options: [...ADMIN, OUTPUT],
    load: async () => (await import('./commands/cluster-status.ts')).clusterStatus,
  },
  'cluster forget': {
    description: 'forget a member that has left for good',
    parameters: [new Argument('<node>', 'the name or id of the member')],
    options: [...ADMIN, OUTPUT],
    load: async () => (await import('./commands/cluster-admin.ts')).forgetMember,
  },
  'cluster join': {
    description: 'join members at another address, until the node restarts',
    parameters: [new Argument('<address>', 'the address of a member, as in --seeds')],
    options: [...ADMIN, OUTPUT],
    load: async () => (await import('./commands/cluster-admin.ts')).joinCluster,
  },
  doctor: {
    description: 'check the health of a node and its cluster, and say how to fix problems',
    options: [
      ...ADMIN,
      OUTPUT,
      new Option('--ready', 'only check whether the node accepts requests; needs no access token'),
      new Option(
        '--started',
        'only check whether it is ready, or its start wait is over',
      ).conflicts('ready'),
    ],
    load: async () => (await import('./commands/doctor.ts')).doctor,
  },
  rules: {
    description: 'check, compare and test rules files',
  },
  'rules check': {
    description: 'show all errors in a rules file or in Kubernetes manifests',
    parameters: [new Argument('<file>', 'the file, or - for standard input')],
    options: [new Option('--strict', 'fail if there are warnings')],
    load: async () => (await import('./commands/rules/rules.ts')).checkRules,
  },
  'rules diff': {
    description: 'show what changes for clients between two rules files',
    parameters: [new Argument('<before>'), new Argument('<after>')],
    load: async () => (await import('./commands/rules/rules.ts')).diffRules,
  },
  'rules test': {
    description: 'test rules with a list of requests at virtual times and their expected results',
    parameters: [
      new Argument('<file>', 'the rules'),
      new Argument('<requests>', 'the requests, in YAML'),
    ],
    load: async () => (await import('./commands/rules/rules-test.ts')).testRules,
  },
  'rules replay': {
    description: 'show which requests of an access log the rules would have denied',
    parameters: [
      new Argument('<file>', 'the rules'),
      new Argument('<log>', 'access log of nginx, Apache, Caddy, Traefik, Envoy, HAProxy or AWS'),
    ],
    options: [
      new Option(
        '--denied-status <status>',
        'compare with the requests that have this status in the log (default: 429, if there are any)',
      ).argParser(wholeNumber(400, 599)),
    ],
    load: async () => (await import('./commands/rules/rules-replay.ts')).replayLog,
  },
  'rules convert': {
    description: 'print the configuration of envoyproxy/ratelimit as a rules file',
    parameters: [new Argument('<path>', 'its file or folder')],
    load: async () => (await import('./commands/rules/rules-convert.ts')).convertRules,
  },
  'rules schema': {
    description: 'print the JSON Schema of rules files, for editors',
    load: async () => (await import('./commands/rules/rules.ts')).printSchema,
  },
  keygen: {
    description: 'create the cluster key, which all nodes share',
    options: [
      new Option(
        '--out <file>',
        'write the cluster key to a new file that only its owner can read (default: print it)',
      ),
    ],
    load: async () => (await import('./commands/keygen.ts')).keygen,
  },
  keyring: {
    description: 'change the cluster key, without downtime and without losing counts',
  },
  'keyring add': {
    description: 'step 1: add a new cluster key, which nodes accept but do not use yet',
    parameters: [SECRET_FILE],
    options: [new Option('--out <file>', 'write to a new file (default: replace the file)')],
    load: async () => (await import('./commands/keyring.ts')).addKey,
  },
  'keyring use': {
    description: 'step 2: make the new cluster key the primary one, which nodes use',
    parameters: [
      SECRET_FILE,
      new Argument('[id]', 'the id of the cluster key (default: the newest)'),
    ],
    load: async () => (await import('./commands/keyring.ts')).useKey,
  },
  'keyring remove': {
    description: 'step 3: remove the old cluster key, so that no node can join with it',
    parameters: [
      SECRET_FILE,
      new Argument(
        '[id]',
        'the id of the cluster key (default: all that are older than the primary one)',
      ),
    ],
    load: async () => (await import('./commands/keyring.ts')).removeKey,
  },
  'keyring wait': {
    description: 'after each step: wait until all nodes have the cluster keys of the file',
    parameters: [READ_SECRET_FILE],
    options: [
      ...ADMIN,
      new Option('--timeout <seconds>', 'how long to wait at most; 0 asks once')
        .argParser(wholeNumber(0, 86_400))
        .default(300),
    ],
    load: async () => (await import('./commands/keyring.ts')).waitForKeys,
  },
  'keyring list': {
    description: 'list the ids of the cluster keys in the file',
    parameters: [READ_SECRET_FILE],
    load: async () => (await import('./commands/keyring.ts')).listKeys,
  },
  backup: {
    description: 'write the counts of slow limits and the run-time limits of all nodes to a file',
    parameters: [
      new Argument('<path>', 'a file; a folder, for a file with the date; - for standard output'),
    ],
    options: [
      ...ADMIN,
      OUTPUT,
      new Option(
        '--keep <count>',
        'remove older backups from the folder, except the last one of a lost cluster',
      ).argParser(wholeNumber(1, 100_000)),
      MEMBERS_TIMEOUT,
    ],
    load: async () => (await import('./commands/backups/backup.ts')).backup,
  },
  restore: {
    description: 'merge a backup into a running cluster; newer usage and later changes stay',
    parameters: [
      new Argument('<path>', 'a file; a folder, for its last backups; - for standard input'),
    ],
    options: [
      ...ADMIN,
      OUTPUT,
      new Option('--dry-run', 'only verify the file, without a node'),
      new Option(
        '--watch',
        'keep running, and restore the folder whenever all nodes have lost their counts',
      ).conflicts('dryRun'),
      new Option('--accept-old', 'also restore the limits of a backup that is older than 90 days'),
      MEMBERS_TIMEOUT,
    ],
    load: async () => (await import('./commands/backups/restore.ts')).restore,
  },
  sim: {
    description: 'simulate clusters in virtual time, and measure the effect of faults',
    parameters: [new Argument('[words...]')],
    usage: '<study | scenario | all | swarm | run FILE | list> [options]',
    load: async () => (await import('./commands/sim.ts')).sim,
  },
}
