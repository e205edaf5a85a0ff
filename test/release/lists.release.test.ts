import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { noRelease, releaseFile, releaseFolder } from '../support/installation/built-release.ts'
import { licensedPackages, listedComponents } from '../support/installation/components.ts'
import { repository } from '../support/repository-copy.ts'

// The files that describe a release: checksums, components and notes.

const read = (name: string) => readFileSync(join(releaseFolder, name), 'utf8')

test('has the checksum of each file', ({ skip }) => {
  skip(noRelease !== undefined, noRelease)
  const files = readdirSync(releaseFolder).filter((name) => name !== 'SHA256SUMS')
  const lines = files.sort().map((name) => {
    const content = readFileSync(join(releaseFolder, name))
    return `${createHash('sha256').update(content).digest('hex')}  ${name}`
  })
  expect(read('SHA256SUMS').trim().split('\n')).toEqual(lines)
})

test('lists each package that the program contains', ({ skip }) => {
  skip(noRelease !== undefined, noRelease)
  const archived = (name: string) => {
    const words = ['-xzOf', releaseFile(/-linux-x64\.tar\.gz$/), '--wildcards', `*/${name}`]
    return execFileSync('tar', words, { encoding: 'utf8' })
  }
  const list = read('components.cdx.json')
  expect(listedComponents(list)).toEqual(licensedPackages(archived('THIRD-PARTY-LICENSES.txt')))
  expect(listedComponents(list)).toContainEqual(expect.stringMatching(/^node \d/))
  expect(archived('components.cdx.json')).toBe(list)
})

test('has the notes of the changelog', ({ skip }) => {
  skip(noRelease !== undefined, noRelease)
  const notes = read('NOTES.md').trim()
  expect(notes).toMatch(/^### /)
  expect(readFileSync(join(repository, 'CHANGELOG.md'), 'utf8')).toContain(notes)
})
