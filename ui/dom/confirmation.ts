import { byId, element, isolated, setText } from './element.ts'

export interface Question {
  readonly heading: string
  readonly consequences: readonly string[]
  /** The text of the button that agrees. */
  readonly action: string
}

/** Resolves to whether the user agrees. */
export function confirm({ heading, consequences, action }: Question): Promise<boolean> {
  const dialog = byId<HTMLDialogElement>('confirm')
  setText(byId('confirm-heading'), heading)
  setText(byId('confirm-yes'), action)
  byId('confirm-changes').replaceChildren(
    ...consequences.map((text) => element('li', {}, isolated(text))),
  )
  byId('confirm-no').onclick = () => dialog.close('no')
  byId('confirm-yes').onclick = () => dialog.close('yes')
  dialog.returnValue = ''
  dialog.showModal()
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => resolve(dialog.returnValue === 'yes'), { once: true })
  })
}
