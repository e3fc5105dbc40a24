// Package layout fits text to a terminal: tables, pages that must stay in sight, and frames that are redrawn in place.
// It measures text with color codes, and leaves the choice of colors and content to its callers.
package layout

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var ansiEscape = lazyregexp.New("\x1b\\[[0-9;]*m")

// VisibleLen returns the number of characters of a text, without its colors.
func VisibleLen(s string) int { return utf8.RuneCountInString(ansiEscape().ReplaceAllString(s, "")) }

// Width returns the maximum width of text on a terminal.
func Width(s string) int {
	n := 0
	for _, r := range ansiEscape().ReplaceAllString(s, "") {
		n += runeWidth(r)
	}
	return n
}

// runeWidth returns the width of a character. It treats some narrow characters as wide.
func runeWidth(r rune) int {
	switch {
	case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		return 0
	case r >= 0x1100 && r <= 0x115f, r >= 0x2e80 && r <= 0xd7a3, r >= 0xf900 && r <= 0xfaff,
		r >= 0xfe30 && r <= 0xff60, r >= 0x1f000:
		return 2
	}
	return 1
}

// Clip truncates a line to the given number of columns and marks this with …. It ignores colours when
// measuring, and resets them at the end of the line.
func Clip(s string, width int) string {
	if Width(s) <= width {
		return s
	}
	var b strings.Builder
	left, colored := width-1, false
	for s != "" && left >= 0 {
		if code := ansiEscape().FindStringIndex(s); code != nil && code[0] == 0 {
			b.WriteString(s[:code[1]])
			colored = s[:code[1]] != "\x1b[0m"
			s = s[code[1]:]
			continue
		}
		r, n := utf8.DecodeRuneInString(s)
		if left -= runeWidth(r); left < 0 {
			break
		}
		b.WriteRune(r)
		s = s[n:]
	}
	if width > 0 {
		b.WriteString("…")
	}
	if colored {
		b.WriteString("\x1b[0m")
	}
	return b.String()
}

// Wrap breaks a line at spaces to fit a width, into at most the given number of lines. It indents all but
// the first. A width of 0 disables it.
func Wrap(s string, width, limit int) []string {
	var lines []string
	for width > 20 && Width(s) > width-1 && len(lines) < limit-1 {
		cut := strings.LastIndexByte(s[:bytesThatFit(s, width-1)], ' ')
		if cut <= 0 || strings.TrimSpace(s[:cut]) == "" {
			break
		}
		lines, s = append(lines, s[:cut]), "  "+s[cut+1:]
	}
	return append(lines, s)
}

// bytesThatFit returns how many bytes of a line, including colours, fit into the given number of columns.
func bytesThatFit(s string, width int) int {
	for i := 0; i < len(s); {
		if code := ansiEscape().FindStringIndex(s[i:]); code != nil && code[0] == 0 {
			i += code[1]
			continue
		}
		r, n := utf8.DecodeRuneInString(s[i:])
		if width -= runeWidth(r); width < 0 {
			return i
		}
		i += n
	}
	return len(s)
}
