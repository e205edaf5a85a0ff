import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CHART, RenderedChart } from './chart.ts'

/** `helm template` prints no notes. So a copy of the chart has them in a ConfigMap. */
export function renderNotes(settings: readonly string[]): string {
  const chart = mkdtempSync(join(tmpdir(), 'weir-notes-'))
  try {
    cpSync(CHART, chart, { recursive: true })
    const notes = readFileSync(join(CHART, 'templates/NOTES.txt'), 'utf8')
    writeFileSync(join(chart, 'templates/_notes.tpl'), `{{ define "notes" }}${notes}{{ end }}`)
    const data = 'data: { notes: {{ include "notes" . | toJson }} }'
    const manifest = `apiVersion: v1\nkind: ConfigMap\nmetadata: { name: notes }\n${data}\n`
    writeFileSync(join(chart, 'templates/notes.yaml'), manifest)
    return new RenderedChart(settings, chart).get('ConfigMap', 'notes').data?.notes ?? ''
  } finally {
    rmSync(chart, { recursive: true })
  }
}
