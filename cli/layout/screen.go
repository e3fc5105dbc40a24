package layout

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Screen keeps a frame of changing lines at the bottom of a terminal. Permanent lines are printed above
// it and enter the scrollback as usual; the frame never does. A nil Screen shows no frames. It is not safe
// for concurrent use.
type Screen struct {
	out  io.Writer
	size func() (width, height int)

	shown  []string // the current frame, as clipped
	width  int      // width of the terminal when the frame was drawn
	queued []string // lines to print before the next frame
}

// NewScreen returns a screen for a terminal, whose size may change.
func NewScreen(out io.Writer, size func() (width, height int)) *Screen {
	return &Screen{out: out, size: size}
}

// QueueLine adds a permanent line, which is printed above the frame with the next draw.
func (s *Screen) QueueLine(line string) { s.queued = append(s.queued, strings.Split(line, "\n")...) }

// Draw replaces the frame with a single write and without clearing first, to avoid flicker. It clips the
// frame to the size of the terminal, because it could not replace lines that have scrolled off.
func (s *Screen) Draw(frame []string) {
	if s == nil {
		return
	}
	width, height := s.size()
	frame = slices.Clone(frame[:min(len(frame), max(height-1, 1))])
	for i := range frame {
		frame[i] = Clip(frame[i], width-1)
	}
	isRewrapped := width != s.width && len(s.shown) > 0
	if len(s.queued) == 0 && !isRewrapped && slices.Equal(frame, s.shown) {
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
func (s *Screen) rows(width int) int {
	rows := 0
	for _, line := range s.shown {
		rows += 1 + max(0, Width(line)-1)/max(width, 1)
	}
	return rows
}

// Close removes the frame and prints the remaining permanent lines.
func (s *Screen) Close() { s.Draw(nil) }

// KeepFrame keeps the frame on the terminal as it is.
func (s *Screen) KeepFrame() {
	if s != nil {
		s.shown = nil
	}
}

// PrintLine prints a permanent line: above the frame, with the next draw, or to out if there is no screen.
func (s *Screen) PrintLine(out io.Writer, text string) {
	if s == nil {
		fmt.Fprintln(out, text)
		return
	}
	s.QueueLine(text)
}

// Size returns the current size of the terminal.
func (s *Screen) Size() (width, height int) { return s.size() }

// Frame returns the lines of the current frame, as they were clipped.
func (s *Screen) Frame() []string { return s.shown }
