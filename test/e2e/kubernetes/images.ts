import { createHash } from 'node:crypto'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { readRepositoryFile } from '../../deploy/read-file.ts'
import { repository } from '../../support/repository-copy.ts'
import type { Cluster } from './cluster.ts'
import { PAUSE_IMAGE } from './machine.ts'
import { pathOf, run } from './programs.ts'

/** Starts the cluster with what each release needs: the images, and a cluster key in its folder. */
export async function startWithWeir(cluster: Cluster): Promise<void> {
  await run([process.execPath, WEIR_COMMAND, 'keygen', '--out', join(cluster.folder, 'secret.key')])
  const images = [await buildPauseImage(cluster.folder), await buildWeirImage(cluster.folder)]
  await cluster.start()
  for (const image of images) await cluster.importImage(image)
}

/** Builds `shop:local` or `api:local` from this Node, this package and a script. Returns its archive. */
export async function buildApplicationImage(folder: string, name: 'api' | 'shop'): Promise<string> {
  const work = mkdtempSync(join(folder, 'image-'))
  await copyNode(work)
  for (const path of ['package.json', 'dist/bin']) {
    cpSync(join(repository, path), join(work, 'files/node_modules/weir', path), { recursive: true })
  }
  const script = { api: 'api.mjs', shop: 'shop.mjs' }[name]
  cpSync(join(import.meta.dirname, script), join(work, 'files', script))
  return packImage(work, `${name}:local`, { Entrypoint: [process.execPath, `/${script}`] })
}

/** Builds `api:local` from this Node and a project with `app.mjs` and its packages. Returns its archive. */
export async function buildProjectImage(folder: string, project: string): Promise<string> {
  const work = mkdtempSync(join(folder, 'image-'))
  await copyNode(work)
  cpSync(project, join(work, 'files/app'), { recursive: true, verbatimSymlinks: true })
  return packImage(work, 'api:local', {
    Entrypoint: [process.execPath, 'app.mjs'],
    WorkingDir: '/app',
    Env: ['NODE_ENV=production'],
    User: '1000:1000',
  })
}

async function copyNode(work: string): Promise<void> {
  const libraries = (await run(['ldd', process.execPath])).match(/\/\S+/g) ?? []
  // The cache leads to libraries outside of the standard folders.
  for (const file of [process.execPath, ...libraries, '/etc/ld.so.cache']) {
    cpSync(file, join(work, 'files', file), { dereference: true })
  }
}

/** Builds `weir:local` by the steps of the Dockerfile, without Docker. Returns its archive. */
async function buildWeirImage(folder: string): Promise<string> {
  const dockerfile = readRepositoryFile('deploy/Dockerfile').replaceAll('\\\n', '')
  const instruction = (name: string) => new RegExp(`^${name} (.*)`, 'm').exec(dockerfile)?.[1] ?? ''
  const work = mkdtempSync(join(folder, 'image-'))
  const [major] = /\d+/.exec(instruction('FROM')) ?? []
  const node = `node-linux-${process.arch}@${major}`
  const packed = await run(['npm', 'pack', '--silent', '--pack-destination', work, node])
  await run(['tar', '-C', work, '-xzf', join(work, packed.trim()), 'package/bin/node'])
  const [program, files] = [join(work, 'weir'), join(work, 'files')]
  const scripts = join(repository, 'scripts/release')
  await run([join(work, 'package/bin/node'), join(scripts, 'executable.mjs'), program])
  await run([join(scripts, 'image-root.sh'), files, program, '/'])
  return packImage(work, 'weir:local', {
    Entrypoint: JSON.parse(instruction('ENTRYPOINT')),
    Cmd: JSON.parse(instruction('CMD')),
    User: instruction('USER'),
    Env: instruction('ENV').split(/\s+/),
  })
}

/** Builds an image that only waits. Each pod has one such container. Returns its archive. */
export function buildPauseImage(folder: string): Promise<string> {
  const work = mkdtempSync(join(folder, 'image-'))
  mkdirSync(join(work, 'files'))
  cpSync(pathOf('catatonit'), join(work, 'files/pause'), { dereference: true })
  return packImage(work, PAUSE_IMAGE, { Entrypoint: ['/pause', '-P'], User: '2000:2000' })
}

/** Packs the folder `files` in `work` as `docker save` does. */
async function packImage(work: string, name: string, config: object): Promise<string> {
  const at = (file: string) => join(work, file)
  await run(['tar', '-C', at('files'), '-cf', at('layer'), '.'])
  const digest = createHash('sha256').update(readFileSync(at('layer')))
  const rootfs = { type: 'layers', diff_ids: [`sha256:${digest.digest('hex')}`] }
  const architecture = process.arch === 'x64' ? 'amd64' : process.arch
  writeFileSync(at('config'), JSON.stringify({ os: 'linux', architecture, config, rootfs }))
  const manifest = [{ RepoTags: [name], Config: 'config', Layers: ['layer'] }]
  writeFileSync(at('manifest.json'), JSON.stringify(manifest))
  await run(['tar', '-C', work, '-cf', at('image.tar'), 'manifest.json', 'config', 'layer'])
  return at('image.tar')
}
