import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './tools.mjs'

/** What an executable file of the last build contains with this version of Node, as CycloneDX. */
export function listComponents(nodeVersion) {
  const list = JSON.parse(readFileSync(join(root, 'dist/bin/components/bom.json'), 'utf8'))
  list.components.push({
    type: 'application',
    name: 'node',
    version: nodeVersion,
    purl: `pkg:generic/node@${nodeVersion}`,
    // Databases of vulnerabilities know Node by this name.
    cpe: `cpe:2.3:a:nodejs:node.js:${nodeVersion}:*:*:*:*:*:*:*`,
  })
  const { SOURCE_DATE_EPOCH: seconds } = process.env
  if (seconds !== undefined) list.metadata.timestamp = new Date(seconds * 1_000).toISOString()
  return list
}
