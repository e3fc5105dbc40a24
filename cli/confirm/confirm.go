// Package confirm asks before a change, and keeps the answer from applying to anything but what was shown. Each
// command decides when to ask.
package confirm

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
)

// Prompt is where a question is asked.
type Prompt struct {
	In         io.Reader
	Out        io.Writer
	IsTerminal bool // a person can see and answer the question
}

// Ask returns nil if the user confirms a change to a cluster. Without a terminal, it asks for the flag --yes instead.
func (p Prompt) Ask(cluster, question string) error {
	question = "Cluster " + cluster + ": " + question
	if !p.IsTerminal {
		fmt.Fprintln(p.Out, plain.Output(question))
		return exit.Usagef("there is no terminal to confirm on, so nothing was changed. Pass --yes to confirm")
	}
	fmt.Fprintf(p.Out, "%s [y/N] ", question)
	var response string
	fmt.Fscanln(p.In, &response) // an empty answer means no
	if response = strings.ToLower(response); response != "y" && response != "yes" {
		return exit.Failf("nothing was changed")
	}
	return nil
}

// AddFlag adds --yes to a command.
func AddFlag(c *cobra.Command, yes *bool, usage string) {
	c.Flags().BoolVarP(yes, "yes", "y", false, usage)
}
