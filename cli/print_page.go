package cli

import (
	"math"
	"strings"
)

// promptRows is how many rows of a terminal the command line and the next prompt take.
const promptRows = 2

// page is text that is laid out for a terminal before it is printed, so that a command can choose how much to show.
type page struct {
	lines         []string
	width, height int // of the terminal
}

// layOut returns what print writes, with lines and tables wrapped to the terminal's width. Nothing is cut off.
// Without a terminal, nothing is wrapped, and every page fits.
func (o *output) layOut(print func(*output)) page {
	var text strings.Builder
	var p page
	p.width, p.height = math.MaxInt, math.MaxInt
	if o.terminal {
		p.width, p.height = o.size()
	}
	inner := *o
	inner.Out, inner.page = &text, &p
	print(&inner)
	for line := range strings.Lines(text.String()) {
		p.lines = append(p.lines, wrapWords(strings.TrimSuffix(line, "\n"), p.width)...)
	}
	return p
}

// fits reports whether the page's first line stays in sight.
func (p page) fits() bool {
	rows := promptRows
	for _, line := range p.lines {
		rows += 1 + max(0, displayWidth(line)-1)/p.width
	}
	return rows <= p.height
}

// printWrapped is layOut for text of any height.
func (o *output) printWrapped(print func(*output)) { o.printLines(o.layOut(print).lines) }

// showsAll reports whether lists are complete, rather than shortened to fit a terminal.
func (o *output) showsAll() bool { return o.wide || !o.terminal }

// wrapWords breaks a line at spaces, and indents the continuations. It leaves it to the terminal to break a long word
// or a command, which can then still be copied.
func wrapWords(line string, width int) (lines []string) {
	text := strings.TrimLeft(line, " ")
	if displayWidth(line) <= width || strings.HasPrefix(text, commandPrompt) {
		return []string{line}
	}
	indent := line[:len(line)-len(text)]
	words := splitWords(text)
	current := indent + words[0]
	for _, word := range words[1:] {
		if word == "" || displayWidth(current)+1+displayWidth(word) <= width {
			current += " " + word
			continue
		}
		lines = append(lines, strings.TrimRight(current, " "))
		current = max(indent, "  ") + word
	}
	return append(lines, current)
}

// splitWords splits text at each space, except within a `perigee …` command.
func splitWords(text string) (words []string) {
	isInCommand := false
	for word := range strings.SplitSeq(text, " ") {
		if isInCommand {
			words[len(words)-1] += " " + word
			isInCommand = !strings.Contains(word, "`")
			continue
		}
		words = append(words, word)
		isInCommand = strings.HasSuffix(word, "`perigee")
	}
	return words
}
