package cli

import (
	"github.com/perigee-sched/perigee/cli/layout"
)

// printList prints items as a table, or emptyMsg if there are none.
func printList[T any](o *output, items []T, emptyMsg string, header []string, row func(T) []string) {
	if len(items) == 0 {
		o.println(emptyMsg)
		return
	}
	t := o.table(header...)
	for _, item := range items {
		t.Add(row(item)...)
	}
	t.print()
}

// printSection prints a blank line and a table, or nothing if there are no items.
func printSection[T any](o *output, items []T, header []string, row func(T) []string) {
	if len(items) > 0 {
		o.println()
		printList(o, items, "", header, row)
	}
}

// table is a table for an output.
type table struct {
	layout.Table
	out *output
}

func (o *output) table(header ...string) *table {
	t := &table{out: o}
	if o.page == nil {
		t.CutWidth = o.width()
	} else if len(header) > 0 {
		t.WrapWidth = o.page.Width
	}
	for i, h := range header {
		header[i] = o.paint(dim, h)
	}
	if len(header) > 0 {
		t.Add(header...)
	}
	return t
}

// addField adds a name and its value, unless that is empty.
func (t *table) addField(name, value string) {
	if value != "" {
		t.Add(t.out.paint(dim, name), value)
	}
}

func (t *table) print() { t.out.print(t.String()) }
