package layout

import (
	"slices"
	"strings"
)

// Table aligns its columns when it is printed.
type Table struct {
	Rows      [][]string
	CutWidth  int // width to which the last column is cut; 0 for none
	WrapWidth int // width beyond which cells go below their row, which needs a header as the first row; 0 for none
}

// Add adds a row. An empty cell is shown as a dash.
func (t *Table) Add(cells ...string) {
	for i, c := range cells {
		if c == "" {
			c = "-"
		}
		cells[i] = strings.ReplaceAll(c, "\n", " ")
	}
	t.Rows = append(t.Rows, cells)
}

// Lines returns the table as lines of text.
func (t *Table) Lines() []string { return strings.Split(strings.TrimSuffix(t.String(), "\n"), "\n") }

// columnGap is the number of spaces between columns.
const columnGap = 2

func (t *Table) columnWidths() (widths []int) {
	for _, row := range t.Rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], VisibleLen(c))
		}
	}
	return widths
}

func (t *Table) String() string {
	if t.WrapWidth > 0 {
		return t.wrapped()
	}
	widths := t.columnWidths()
	var b strings.Builder
	for _, row := range t.Rows {
		offset := 0
		for i, c := range row {
			if i == len(row)-1 {
				b.WriteString(truncate(c, t.lastColumnWidth(offset)))
				break
			}
			b.WriteString(c + strings.Repeat(" ", widths[i]-VisibleLen(c)+columnGap))
			offset += widths[i] + columnGap
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// wrapped returns the table for a page. A last cell that does not fit into its row goes below it. So do the cells of
// other columns that do not fit, each with the name of its column.
func (t *Table) wrapped() string {
	widths, header := t.columnWidths(), t.Rows[0]
	last := len(header) - 1
	columns := min(t.columnsThatFit(), last)
	var b strings.Builder
	for n, row := range t.Rows {
		line := ""
		for i, c := range row[:columns] {
			line += c + strings.Repeat(" ", widths[i]-VisibleLen(c)+columnGap)
		}
		hasRoom := columns == last && VisibleLen(line+header[last]) <= t.WrapWidth
		if hasRoom && Width(line+row[last]) <= t.WrapWidth {
			b.WriteString(line + row[last] + "\n")
			continue
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
		var below []string
		for i := columns; n > 0 && i <= last; i++ {
			name := strings.ToLower(header[i]) + " "
			if ansiEscape().ReplaceAllString(header[i], "") == NoteColumn {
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

// NoteColumn is the name of a last column with free text.
const NoteColumn = "NOTE"

// columnsThatFit returns how many columns fit into the width of the page, and at least 1.
func (t *Table) columnsThatFit() int {
	used := 0
	for i, width := range t.columnWidths() {
		if used += width; used > t.WrapWidth {
			return max(i, 1)
		}
		used += columnGap
	}
	return len(t.Rows[0])
}

// DropToFit removes columns in the given order, until all but the last column fit into the width of the page.
func (t *Table) DropToFit(names ...string) {
	for _, name := range names {
		i := slices.IndexFunc(t.Rows[0], func(h string) bool { return ansiEscape().ReplaceAllString(h, "") == name })
		if i < 0 || t.columnsThatFit() >= len(t.Rows[0])-1 {
			continue
		}
		for n, row := range t.Rows {
			t.Rows[n] = slices.Delete(row, i, i+1)
		}
	}
}

// lastColumnWidth returns the width available for the last column: the rest of the terminal's line, or of the
// next line if that would be too little.
func (t *Table) lastColumnWidth(used int) int {
	if t.CutWidth == 0 {
		return 0
	}
	width := t.CutWidth - used
	for width < minColumnWidth {
		width += t.CutWidth
	}
	return width
}

// minColumnWidth is the minimum useful width of a text.
const minColumnWidth = 20

// truncate truncates text to the given width. It leaves text alone if there is no terminal, and never cuts
// single words, which may be IDs to copy.
func truncate(s string, width int) string {
	if width == 0 || !strings.Contains(s, " ") || VisibleLen(s) <= width || strings.Contains(s, "\x1b") {
		return s
	}
	return string([]rune(s)[:width-1]) + "…"
}
