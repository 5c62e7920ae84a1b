// A search field that applies while the user types.
import { useLayoutEffect, useRef } from 'preact/hooks'

interface SearchProps {
  readonly label: string
  readonly value: string
  readonly onInput: (text: string) => void
}

export function Search({ label, onInput, value }: SearchProps) {
  const field = useRef<HTMLInputElement>(null)
  // While the user types, `value` can be behind.
  useLayoutEffect(() => {
    if (field.current !== null && field.current !== document.activeElement) field.current.value = value
  }, [value])
  return (
    <input
      ref={field}
      type="search"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      onInput={({ currentTarget }) => onInput(currentTarget.value.trim())}
    />
  )
}
