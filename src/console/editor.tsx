// Shows and edits text of any length, with colors and folding for JSON.
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands'
import { json } from '@codemirror/lang-json'
import { HighlightStyle, bracketMatching, foldGutter, foldKeymap, syntaxHighlighting } from '@codemirror/language'
import { highlightSelectionMatches, search, searchKeymap } from '@codemirror/search'
import { EditorState } from '@codemirror/state'
import { Decoration, EditorView, drawSelection, keymap, lineNumbers } from '@codemirror/view'
import { tags } from '@lezer/highlight'
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks'
import { looksLikeJson } from './format.ts'
import { jsonProblem } from './json-problem.ts'

const COLORS = HighlightStyle.define([
  { tag: tags.propertyName, color: 'var(--line-1)' },
  { tag: tags.string, color: 'var(--good)' },
  { tag: [tags.number, tags.bool, tags.null], color: 'var(--line-3)' },
  { tag: tags.invalid, color: 'var(--bad)', textDecoration: 'underline wavy' },
])
const BASE = [
  lineNumbers(),
  foldGutter(),
  bracketMatching(),
  drawSelection(),
  highlightSelectionMatches(),
  search({ top: true }),
  syntaxHighlighting(COLORS),
  EditorView.lineWrapping,
  keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap, ...foldKeymap]),
]
const PROBLEM_MARK = EditorView.decorations.compute(['doc'], ({ doc }) => {
  const problem = jsonProblem(doc.toString())
  if (problem === null) return Decoration.none
  return Decoration.set(
    Decoration.mark({ class: 'mistake', attributes: { title: problem.message } }).range(problem.from, problem.to),
  )
})

interface EditorProps {
  /** For screen readers. */
  readonly label: string
  readonly text: string
  /** The name of the form field that has the text. Without it, the text cannot be changed. */
  readonly name?: string
  /** Marks the first mistake in broken JSON, and scrolls to it. */
  readonly marksProblem?: boolean
}

/** The form field is a hidden text area, so that forms treat the editor like any other field. */
export function Editor({ label, marksProblem = false, name, text }: EditorProps) {
  const container = useRef<HTMLDivElement>(null)
  const field = useRef<HTMLTextAreaElement>(null)
  const view = useRef<EditorView>(null)
  const isReadOnly = name === undefined
  const isJson = looksLikeJson(text)
  useLayoutEffect(() => {
    if (container.current === null) return undefined
    const created = new EditorView({
      parent: container.current,
      state: EditorState.create({
        doc: text,
        extensions: [
          BASE,
          isJson ? json() : [],
          marksProblem ? PROBLEM_MARK : [],
          EditorView.contentAttributes.of({ 'aria-label': label, ...(isReadOnly ? { tabindex: '0' } : {}) }),
          isReadOnly ? [EditorState.readOnly.of(true), EditorView.editable.of(false)] : history(),
          EditorView.updateListener.of(({ docChanged, state }) => {
            const shown = state.doc.toString()
            if (!docChanged || field.current === null || field.current.value === shown) return
            field.current.value = shown
            field.current.dispatchEvent(new Event('input', { bubbles: true }))
          }),
        ],
      }),
    })
    view.current = created
    if (!isReadOnly) created.focus()
    const problem = marksProblem ? jsonProblem(created.state.doc.toString()) : null
    if (problem !== null) created.dispatch({ effects: EditorView.scrollIntoView(problem.from, { yMargin: 60 }) })
    return () => created.destroy()
  }, [label, isJson, isReadOnly])
  const replace = (insert: string): void => {
    const { doc } = view.current?.state ?? {}
    if (doc !== undefined && doc.toString() !== insert) {
      view.current?.dispatch({ changes: { from: 0, to: doc.length, insert } })
    }
  }
  useEffect(() => {
    if (isReadOnly) replace(text)
  }, [text, isReadOnly])
  return (
    <>
      <div ref={container} class="editor" />
      {isReadOnly ? null : (
        <textarea
          ref={field}
          name={name}
          class="hidden"
          tabIndex={-1}
          aria-hidden="true"
          defaultValue={text}
          onInput={({ currentTarget }) => replace(currentTarget.value)}
        />
      )}
    </>
  )
}
