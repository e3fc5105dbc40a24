package cli

import (
	"math"
	"strings"

	"github.com/perigee-sched/perigee/cli/layout"
)

// layOut returns what print writes, with lines and tables wrapped to the terminal's width. Nothing is cut off.
// Without a terminal, nothing is wrapped, and every page fits.
func (o *output) layOut(print func(*output)) layout.Page {
	var text strings.Builder
	var p layout.Page
	p.Width, p.Height = math.MaxInt, math.MaxInt
	if o.terminal {
		p.Width, p.Height = o.size()
	}
	inner := *o
	inner.Out, inner.page = &text, &p
	print(&inner)
	p.Add(text.String())
	return p
}

// printWrapped is layOut for text of any height.
func (o *output) printWrapped(print func(*output)) { o.printLines(o.layOut(print).Lines) }

// showsAll reports whether lists are complete, rather than shortened to fit a terminal.
func (o *output) showsAll() bool { return o.wide || !o.terminal }

// newScreen returns a screen, or nil unless people read the output on a terminal. A nil screen shows no frames.
func newScreen(o *output) *layout.Screen {
	if !o.terminal || o.isJSON() {
		return nil
	}
	return layout.NewScreen(o.Out, o.size)
}
