// Package cut shortens UTF-8 text to a number of bytes, without splitting a character.
package cut

import "unicode/utf8"

// Head returns the longest start of text that has at most n bytes.
func Head(text string, n int) string {
	if len(text) <= n {
		return text
	}
	return WholeRunes(text[:n])
}

// Tail returns the longest end of text that has at most n bytes.
func Tail(text string, n int) string {
	if len(text) <= n {
		return text
	}
	text = text[len(text)-n:]
	for range utf8.UTFMax - 1 {
		if text != "" && !utf8.RuneStart(text[0]) {
			text = text[1:]
		}
	}
	return text
}

// Ellipsis is Head, followed by "…" if that leaves something out.
func Ellipsis(text string, n int) string {
	if len(text) <= n {
		return text
	}
	return Head(text, n) + "…"
}

// WholeRunes returns text without an incomplete character at its end.
func WholeRunes[T string | []byte](text T) T {
	for i := len(text) - 1; i >= 0 && i > len(text)-utf8.UTFMax; i-- {
		if !utf8.RuneStart(text[i]) {
			continue
		}
		if utf8.FullRuneInString(string(text[i:])) {
			return text
		}
		return text[:i]
	}
	return text
}
