package layout

import "strings"

// CommandPrompt precedes a command to copy.
const CommandPrompt = "$ "

// promptRows is how many rows of a terminal the command line and the next prompt take.
const promptRows = 2

// Page is text that is laid out for a terminal before it is printed, so that a command can choose how much to show.
type Page struct {
	Lines         []string
	Width, Height int // of the terminal
}

// Add appends text, with its lines wrapped to the page's width.
func (p *Page) Add(text string) {
	for line := range strings.Lines(text) {
		p.Lines = append(p.Lines, wrapWords(strings.TrimSuffix(line, "\n"), p.Width)...)
	}
}

// Fits reports whether the page's first line stays in sight.
func (p Page) Fits() bool {
	rows := promptRows
	for _, line := range p.Lines {
		rows += 1 + max(0, Width(line)-1)/p.Width
	}
	return rows <= p.Height
}

// wrapWords breaks a line at spaces, and indents the continuations. It leaves it to the terminal to break a long word
// or a command, which can then still be copied.
func wrapWords(line string, width int) (lines []string) {
	text := strings.TrimLeft(line, " ")
	if Width(line) <= width || strings.HasPrefix(text, CommandPrompt) {
		return []string{line}
	}
	indent := line[:len(line)-len(text)]
	words := splitWords(text)
	current := indent + words[0]
	for _, word := range words[1:] {
		if word == "" || Width(current)+1+Width(word) <= width {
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
