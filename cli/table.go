package cli

import (
	"strings"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// list prints items as a JSON or YAML array, or else as a table. For an empty table it prints emptyMsg.
func list[T any](o *output, items []T, emptyMsg string, header []string, row func(T) []string) error {
	if items == nil {
		items = []T{}
	}
	return o.show(items, func() { printList(o, items, emptyMsg, header, row) })
}

// printList prints items as a table, or emptyMsg if there are none.
func printList[T any](o *output, items []T, emptyMsg string, header []string, row func(T) []string) {
	if len(items) == 0 {
		o.println(emptyMsg)
		return
	}
	t := o.table(header...)
	for _, item := range items {
		t.add(row(item)...)
	}
	t.print()
}

// table aligns its columns when it is printed.
type table struct {
	out   *output
	rows  [][]string
	width int // width of the terminal, to which the last column is cut
}

func (o *output) table(header ...string) *table {
	t := &table{out: o, width: o.width()}
	for i, h := range header {
		header[i] = o.paint(dim, h)
	}
	if len(header) > 0 {
		t.add(header...)
	}
	return t
}

func (t *table) add(cells ...string) {
	for i, c := range cells {
		if c == "" {
			c = "-"
		}
		cells[i] = strings.ReplaceAll(c, "\n", " ")
	}
	t.rows = append(t.rows, cells)
}

// addField adds a name and its value, unless that is empty.
func (t *table) addField(name, value string) {
	if value != "" {
		t.add(t.out.paint(dim, name), value)
	}
}

func (t *table) print() { t.out.print(t.String()) }

var ansiEscape = lazyregexp.New("\x1b\\[[0-9;]*m")

func visibleLen(s string) int { return utf8.RuneCountInString(ansiEscape().ReplaceAllString(s, "")) }

// lines returns the table as lines of text.
func (t *table) lines() []string { return strings.Split(strings.TrimSuffix(t.String(), "\n"), "\n") }

func (t *table) String() string {
	var widths []int
	for _, row := range t.rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], visibleLen(c))
		}
	}
	var b strings.Builder
	for _, row := range t.rows {
		offset := 0
		for i, c := range row {
			if i == len(row)-1 {
				b.WriteString(truncate(c, t.lastColumnWidth(offset)))
				break
			}
			b.WriteString(c + strings.Repeat(" ", widths[i]-visibleLen(c)+2))
			offset += widths[i] + 2
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// lastColumnWidth returns the width available for the last column: the rest of the terminal's line, or of the
// next line if that would be too little.
func (t *table) lastColumnWidth(used int) int {
	if t.width == 0 {
		return 0
	}
	width := t.width - used
	for width < minColumnWidth {
		width += t.width
	}
	return width
}

// minColumnWidth is the minimum useful width of a text.
const minColumnWidth = 20

// truncate truncates text to the given width. It leaves text alone if there is no terminal, and never cuts
// single words, which may be IDs to copy.
func truncate(s string, width int) string {
	if width == 0 || !strings.Contains(s, " ") || visibleLen(s) <= width || strings.Contains(s, "\x1b") {
		return s
	}
	return string([]rune(s)[:width-1]) + "…"
}

// printSection prints a blank line and a table, or nothing if there are no items.
func printSection[T any](o *output, items []T, header []string, row func(T) []string) {
	if len(items) > 0 {
		o.println()
		printList(o, items, "", header, row)
	}
}
