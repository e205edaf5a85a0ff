// Replaces a build while programs use it.

import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

/** Lists the files of the former build. npm leaves them out of packages. */
const FORMER = '.npmignore'

/**
 * Makes `files` the contents of a folder. `files`: texts and bytes by path.
 *
 * Programs that are being loaded still need files of the former build, so these stay until the next
 * one. Nothing is replaced before everything is written: a full disk leaves the former build.
 */
export function replaceFiles(folder, files) {
  // First of all: later, an equal build may have listed the files that this one has to keep.
  const outdated = formerFiles(folder)
  const present = new Set(filesIn(folder))
  const isChanged = ([path, content]) =>
    !present.has(path) || !readFileSync(join(folder, path)).equals(Buffer.from(content))
  const changed = [...files].filter(isChanged).map(([path]) => path)
  // Another build of the same sources was faster. What it has left is still in use.
  if (changed.length === 0) return
  const written = changed.map((path) => [write(folder, path, files.get(path)), join(folder, path)])
  // The files that replace others refer to the new ones.
  const isNew = ([, path]) => !present.has(relative(folder, path))
  for (const [from, to] of [...written.filter(isNew), ...written.filter((one) => !isNew(one))]) {
    renameSync(from, to)
  }
  const removed = outdated.filter((path) => !files.has(path))
  for (const path of removed) rmSync(join(folder, path), { force: true })
  const former = [...present].filter((path) => !files.has(path) && !removed.includes(path))
  const list = former.map((path) => `/${path}\n`).join('')
  renameSync(write(folder, FORMER, list), join(folder, FORMER))
}

/** Returns the path of the written file, which does not have its name yet. */
function write(folder, path, content) {
  const unfinished = join(folder, `${path}.${process.pid}`)
  mkdirSync(dirname(unfinished), { recursive: true })
  const mode = Buffer.from(content).subarray(0, 2).toString() === '#!' ? 0o755 : 0o644
  writeFileSync(unfinished, content, { mode })
  return unfinished
}

function filesIn(folder) {
  mkdirSync(folder, { recursive: true })
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name !== FORMER)
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)))
}

function formerFiles(folder) {
  try {
    const lines = readFileSync(join(folder, FORMER), 'utf8').split('\n')
    return lines.filter((line) => line !== '').map((line) => line.slice(1))
  } catch (error) {
    if (error.code === 'ENOENT') return []
    throw error
  }
}
