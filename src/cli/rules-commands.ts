import { Argument, Option } from 'commander'
import { type CommandDefinition, wholeNumber } from './command-options.ts'

/** The commands for rules files, which need no node. */
export const RULES_COMMANDS: Readonly<Record<string, CommandDefinition>> = {
  rules: {
    description: 'check, compare and test rules files',
  },
  'rules check': {
    description: 'show all errors in a rules file',
    parameters: [new Argument('<file>')],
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
}
