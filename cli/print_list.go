package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/paging"
)

// addLimitFlag adds -n, whose value is for paging.First.
func addLimitFlag(c *cobra.Command, limit *int) {
	c.Flags().IntVarP(limit, "limit", "n", 20, "list at most this many; -1 for all")
}

// list is listPart for a complete list.
func list[T any](o *output, items []T, emptyMsg string, header []string, row func(T) []string) error {
	return listPart(o, paging.List[T]{Items: items}, emptyMsg, header, row)
}

// listPart is showList for a table with a row for each item.
func listPart[T any](o *output, l paging.List[T], emptyMsg string, header []string, row func(T) []string) error {
	return showList(o, l, emptyMsg, func() { printList(o, l.Items, "", header, row) })
}

// showList prints items as a JSON or YAML array, or else with text, and then what the list leaves out. It prints
// emptyMsg only if there are certainly no items.
func showList[T any](o *output, l paging.List[T], emptyMsg string, text func()) error {
	if len(l.Items) == 0 {
		l.Items = []T{}
		text = func() { o.println(l.EmptyMessage(emptyMsg)) }
	}
	return o.showPart(l.Items, l.Extent, text)
}

// showPart is show for a response with a list in it.
func (o *output) showPart(v any, e paging.Extent, text func()) error {
	if err := o.show(v, text); err != nil {
		return err
	}
	o.noteExtent(e)
	return nil
}

// noteExtent prints what a list leaves out. It goes to stderr in every format, since a script needs it most.
func (o *output) noteExtent(e paging.Extent) {
	for _, note := range e.Notes() {
		fmt.Fprintln(o.Err, "note:", plain.Line(note))
	}
}
