import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { parse, stringify } from 'yaml'
import { loadConfiguration } from '../../../../src/cli/server/configuration.ts'
import { parseRules } from '../../../../src/rules/loading/load.ts'
import { readRepositoryFile } from '../../../deploy/read-file.ts'
import { emptyCluster } from '../../../support/processes/test-clusters.ts'
import type { Bench } from './bench.ts'
import type { Listed } from './coverage.ts'

// The changed examples for Docker, servers and Kubernetes. Shell functions stand in for their programs.

const DOCKER = { page: 'docs/operation/docker.md', language: 'sh' }
const SERVERS = { page: 'docs/operation/deploy.md', language: 'sh' }
const KUBERNETES = 'docs/operation/kubernetes.md'
const TOKEN = 'a'.repeat(32)
const CURL = 'curl -i -H "Weir-Token: $(cat deploy/data.token)"'
const FIRST_CHECK =
  "'http://127.0.0.1:8081/v1/gate?rule=login&key=ada'   # five times 204, then 429"

function rulesOf(page: string, text: string, rulesIn: (code: string) => unknown): Listed<Bench> {
  const run = async (code: string) => {
    const { definitions } = parseRules(stringify(rulesIn(code)), 'rules.yaml')
    expect(definitions).not.toHaveLength(0)
  }
  return { page, language: 'yaml', text, run }
}

export const OF_DEPLOYMENTS: readonly Listed<Bench>[] = [
  rulesOf(KUBERNETES, '# weir.yaml', (code) => parse(code).rules),
  rulesOf('docs/start/api-on-kubernetes.md', '# values.yaml', (code) => parse(code).weir.rules),
  rulesOf('docs/applications/proxies.md', 'per-client', (code) => parse(code)),
  {
    ...DOCKER,
    text: 'compose build',
    step: {
      changelog: 'openssl rand -hex 32 > deploy/data.token',
      from: 'docker compose up',
      to: 'openssl rand -hex 32 > deploy/data.token\ndocker compose up',
      failure: /data\.token/,
    },
    async run(code, bench) {
      const { secrets } = parse(readRepositoryFile('docker-compose.yml'))
      const files = Object.values<{ file: string }>(secrets).map(({ file }) => file)
      const docker = `docker() { [ "$2" != up ] || ls ${files.join(' ')}; }`
      await bench.shell(`mkdir deploy; ${docker}\n${code}`)
    },
  },
  {
    ...DOCKER,
    text: 'curl -i',
    step: {
      changelog: 'Weir-Token',
      from: `curl -i ${FIRST_CHECK}\ncurl -i`,
      to: `${CURL} ${FIRST_CHECK}\n${CURL}`,
      failure: /401/,
    },
    async run(code, bench) {
      const cluster = await emptyCluster(readRepositoryFile('deploy/rules.yaml'))
      const flags = ['--data-token-file', bench.files.write('data.token', TOKEN)]
      const { url } = await cluster.launch('n', [], flags)
      const lines = code.replaceAll(/http:\/\/127\.0\.0\.1:808\d/g, url).replaceAll('deploy/', '')
      await bench.shell(`curl() { command curl --fail "$@"; }; docker() { :; }\n${lines}`)
    },
  },
  {
    ...DOCKER,
    text: '--publish',
    step: {
      changelog: '--data-token-file',
      from: '--data-dir none',
      to: '--data-dir none --data-token-file /etc/weir/data.token',
      failure: /data_token_missing/,
    },
    async run(code) {
      const [, dataTokenFile] = /--data-token-file (\S+)/.exec(code) ?? []
      const [, listen] = /WEIR_LISTEN=(\S+)/.exec(readRepositoryFile('deploy/Dockerfile')) ?? []
      loadConfiguration({ flags: { rules: 'rules.yaml', listen, dataTokenFile }, variables: {} })
    },
  },
  {
    ...SERVERS,
    text: 'trustedProxies',
    step: {
      changelog: 'dataTokenFile',
      from: 'trustedProxies: [10.0.0.9]',
      to: 'dataTokenFile: /etc/weir/data.token',
      failure: /data_token_missing/,
    },
    async run(code, bench) {
      const { folder, write } = bench.files
      const config = write('weir.yaml', readRepositoryFile('deploy/packages/weir.yaml'))
      const programs = 'sudo() { [ "$1" = tar ] || "$@"; }; ssh() { :; }'
      await bench.shell(
        `${programs}\n${code.replaceAll('tee /etc/weir', 'tee .').replace('-a /etc/weir', '-a .')}`,
      )
      parseRules(readFileSync(join(folder, 'rules.yaml'), 'utf8'), 'rules.yaml')
      loadConfiguration({ flags: { config }, variables: {} })
    },
  },
  {
    ...SERVERS,
    text: 'forward_auth',
    step: {
      changelog: 'header_up Weir-Token',
      from: 'header_up -Weir-*',
      to: `header_up Weir-Token ${TOKEN}\n\t\theader_up -Weir-Priority\n\t\theader_up -Weir-Compare`,
      failure: /sends no access token/,
    },
    async run(code) {
      const [, sent] = /header_up Weir-Token (\S+)/.exec(code) ?? []
      expect(sent, 'Caddy sends no access token').toBe(TOKEN)
    },
  },
  {
    page: KUBERNETES,
    language: 'sh',
    text: 'weir keyring',
    step: {
      changelog: 'kubectl patch',
      from: ' kubectl replace -f -',
      to: '\n      kubectl patch secret weir-cluster-key --patch-file /dev/stdin',
      failure: /data\.token/,
    },
    async run(code, bench) {
      bench.files.write('data.token', TOKEN)
      // `replace` removes the other entries of a Secret.
      const programs = 'weir() { :; }; kubectl() { [ "$1" != replace ] || rm -f data.token; }'
      await bench.shell(`${programs}\n${code}\nls data.token`)
    },
  },
]
