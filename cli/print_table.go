package cli

import (
	"slices"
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
	out       *output
	rows      [][]string
	hasHeader bool
	width     int // width of the terminal, to which the last column is cut
}

func (o *output) table(header ...string) *table {
	t := &table{out: o, hasHeader: len(header) > 0}
	if o.page == nil {
		t.width = o.width()
	}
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

// columnGap is the number of spaces between columns.
const columnGap = 2

func (t *table) columnWidths() (widths []int) {
	for _, row := range t.rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], visibleLen(c))
		}
	}
	return widths
}

func (t *table) String() string {
	if t.out.page != nil && t.hasHeader {
		return t.wrapped()
	}
	widths := t.columnWidths()
	var b strings.Builder
	for _, row := range t.rows {
		offset := 0
		for i, c := range row {
			if i == len(row)-1 {
				b.WriteString(truncate(c, t.lastColumnWidth(offset)))
				break
			}
			b.WriteString(c + strings.Repeat(" ", widths[i]-visibleLen(c)+columnGap))
			offset += widths[i] + columnGap
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// wrapped returns the table for a page. A last cell that does not fit into its row goes below it. So do the cells of
// other columns that do not fit, each with the name of its column.
func (t *table) wrapped() string {
	widths, header := t.columnWidths(), t.rows[0]
	last := len(header) - 1
	columns := min(t.columnsThatFit(), last)
	var b strings.Builder
	for n, row := range t.rows {
		line := ""
		for i, c := range row[:columns] {
			line += c + strings.Repeat(" ", widths[i]-visibleLen(c)+columnGap)
		}
		hasRoom := columns == last && visibleLen(line+header[last]) <= t.out.page.width
		if hasRoom && displayWidth(line+row[last]) <= t.out.page.width {
			b.WriteString(line + row[last] + "\n")
			continue
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
		var below []string
		for i := columns; n > 0 && i <= last; i++ {
			name := strings.ToLower(header[i]) + " "
			if ansiEscape().ReplaceAllString(header[i], "") == noteColumn {
				name = ""
			}
			if row[i] != "-" {
				below = append(below, name+row[i])
			}
		}
		if len(below) > 0 {
			b.WriteString("  " + strings.Join(below, "; ") + "\n")
		}
	}
	return b.String()
}

// noteColumn is the name of a last column with free text.
const noteColumn = "NOTE"

// columnsThatFit returns how many columns fit into the width of the page, and at least 1.
func (t *table) columnsThatFit() int {
	used := 0
	for i, width := range t.columnWidths() {
		if used += width; used > t.out.page.width {
			return max(i, 1)
		}
		used += columnGap
	}
	return len(t.rows[0])
}

// dropToFit removes columns in the given order, until all but the last column fit into the width of the page.
func (t *table) dropToFit(names ...string) {
	for _, name := range names {
		i := slices.Index(t.rows[0], t.out.paint(dim, name))
		if i < 0 || t.columnsThatFit() >= len(t.rows[0])-1 {
			continue
		}
		for n, row := range t.rows {
			t.rows[n] = slices.Delete(row, i, i+1)
		}
	}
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
