// Shows and edits text of any length, with colors and folding for JSON.
import { defaultKeymap, history, historyKeymap, insertNewline } from '@codemirror/commands'
import { json } from '@codemirror/lang-json'
import { HighlightStyle, bracketMatching, foldGutter, foldKeymap, syntaxHighlighting } from '@codemirror/language'
import { highlightSelectionMatches, search, searchKeymap } from '@codemirror/search'
import { EditorState } from '@codemirror/state'
import { Decoration, EditorView, drawSelection, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view'
import { tags } from '@lezer/highlight'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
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
  highlightSpecialChars(),
  EditorView.clipboardInputFilter.of((text, { lineBreak }) => text.replaceAll(/\r?\n/g, lineBreak)),
  search({ top: true }),
  syntaxHighlighting(COLORS),
  EditorView.lineWrapping,
  // The default for Enter also removes the white space around the cursor.
  keymap.of([{ key: 'Enter', run: insertNewline, shift: insertNewline }]),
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

/** Any other line end is an ordinary character in the editor, so that it stays what it is. */
const lineEndOf = (text: string): string => (text.includes('\r\n') && !/(?<!\r)\n/.test(text) ? '\r\n' : '\n')

/** Forms get the text from a hidden field. A text area would change its line ends. */
export function Editor({ label, marksProblem = false, name, text: newest }: EditorProps) {
  const container = useRef<HTMLDivElement>(null)
  const field = useRef<HTMLInputElement>(null)
  const view = useRef<EditorView>(null)
  const isReadOnly = name === undefined
  const [first] = useState(newest)
  const text = isReadOnly ? newest : first
  const isJson = looksLikeJson(text)
  const lineEnd = lineEndOf(text)
  useLayoutEffect(() => {
    if (container.current === null) return undefined
    const created = new EditorView({
      parent: container.current,
      state: EditorState.create({
        doc: text,
        extensions: [
          BASE,
          EditorState.lineSeparator.of(lineEnd),
          isJson ? json() : [],
          marksProblem ? PROBLEM_MARK : [],
          EditorView.contentAttributes.of({
            'aria-label': label,
            ...(isReadOnly ? { tabindex: '0' } : { autofocus: '' }),
          }),
          isReadOnly ? [EditorState.readOnly.of(true), EditorView.editable.of(false)] : history(),
          EditorView.updateListener.of(({ docChanged, state }) => {
            if (!docChanged || field.current === null || field.current.value === state.sliceDoc()) return
            field.current.value = state.sliceDoc()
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
  }, [label, isJson, isReadOnly, lineEnd])
  const replace = (insert: string): void => {
    const state = view.current?.state
    if (state !== undefined && state.sliceDoc() !== insert) {
      view.current?.dispatch({ changes: { from: 0, to: state.doc.length, insert } })
    }
  }
  useEffect(() => {
    if (isReadOnly) replace(text)
  }, [text, isReadOnly])
  return (
    <>
      <div ref={container} class="editor" />
      {isReadOnly ? null : (
        <input
          ref={field}
          type="hidden"
          name={name}
          aria-label={label}
          defaultValue={text}
          onInput={({ currentTarget }) => replace(currentTarget.value)}
        />
      )}
    </>
  )
}
