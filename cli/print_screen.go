package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// screen keeps a frame of changing lines at the bottom of a terminal. Permanent lines are printed above
// it and enter the scrollback as usual; the frame never does. It is not safe for concurrent use.
type screen struct {
	out  io.Writer
	size func() (width, height int)

	shown  []string // the current frame, as clipped
	width  int      // width of the terminal when the frame was drawn
	queued []string // lines to print before the next frame
}

// queueLine adds a permanent line, which is printed above the frame with the next draw.
func (s *screen) queueLine(line string) { s.queued = append(s.queued, strings.Split(line, "\n")...) }

// draw replaces the frame with a single write and without clearing first, to avoid flicker. It clips the
// frame to the size of the terminal, because it could not replace lines that have scrolled off.
func (s *screen) draw(frame []string) {
	if s == nil {
		return
	}
	width, height := s.size()
	frame = slices.Clone(frame[:min(len(frame), max(height-1, 1))])
	for i := range frame {
		frame[i] = clip(frame[i], width-1)
	}
	if len(s.queued) == 0 && (width == s.width || len(frame)+len(s.shown) == 0) && slices.Equal(frame, s.shown) {
		return
	}
	var b strings.Builder
	b.WriteString("\x1b[?2026h") // begin synchronized update, on terminals that support it
	if up := min(s.rows(width), height-1); up > 0 {
		fmt.Fprintf(&b, "\x1b[%dA", up)
	}
	b.WriteString("\r")
	for _, line := range s.queued {
		b.WriteString(line + "\x1b[K\n")
	}
	for _, line := range frame {
		b.WriteString(line + "\x1b[K\n")
	}
	b.WriteString("\x1b[J\x1b[?2026l")
	io.WriteString(s.out, b.String()) // if the terminal is gone, nobody can read an error
	s.shown, s.width, s.queued = frame, width, nil
}

// rows returns the number of rows that the frame occupies at the terminal's current width. Most terminals
// rewrap lines when they become narrower.
func (s *screen) rows(width int) int {
	rows := 0
	for _, line := range s.shown {
		rows += 1 + max(0, displayWidth(line)-1)/max(width, 1)
	}
	return rows
}

// close removes the frame and prints the remaining permanent lines.
func (s *screen) close() { s.draw(nil) }

// keepFrame keeps the frame on the terminal as it is.
func (s *screen) keepFrame() {
	if s != nil {
		s.shown = nil
	}
}

// displayWidth returns the maximum width of text on a terminal.
func displayWidth(s string) int {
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

// clip truncates a line to the given number of columns and marks this with …. It ignores colours when
// measuring, and resets them at the end of the line.
func clip(s string, width int) string {
	if displayWidth(s) <= width {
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

// wrap breaks a line at spaces to fit a width, into at most the given number of lines. It indents all but
// the first. A width of 0 disables it.
func wrap(s string, width, limit int) []string {
	var lines []string
	for width > 20 && displayWidth(s) > width-1 && len(lines) < limit-1 {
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

// newScreen returns a screen, or nil unless people read the output on a terminal. A nil screen shows no frames.
func newScreen(o *output) *screen {
	if !o.terminal || o.isJSON() {
		return nil
	}
	return &screen{out: o.Out, size: o.size}
}

// printLine prints a permanent line: above the frame, with the next draw, or to out if there is no screen.
func (s *screen) printLine(out io.Writer, text string) {
	if s == nil {
		fmt.Fprintln(out, text)
		return
	}
	s.queueLine(text)
}
