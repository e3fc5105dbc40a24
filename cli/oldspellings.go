package cli

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"
)

// oldCommands returns the top-level commands of earlier releases that have another spelling now. Scripts use them, so
// they stay. docs/reference/cli.md#old-spellings lists them.
func oldCommands(a *app) []*cobra.Command {
	return hidden(jobsCommand(a), removeCommand(a), tasksCommand(a), runsCommand(a), deploysCommand(a),
		groupsCommand(a), agentsCommand(a), eventsCommand(a), endpointsCommand(a), outputsCommand(a), imagesCommand(a),
		notifyCommand(a))
}

// hidden leaves commands out of help, completion and the man pages.
func hidden(commands ...*cobra.Command) []*cobra.Command {
	for _, c := range commands {
		c.Hidden = true
	}
	return commands
}

// preferJobFile keeps `perigee deploy list` deploying a file or directory named list, and likewise for show. The verbs
// need a job after them, so this applies only to a single file.
func preferJobFile(root *cobra.Command, args []string) {
	found, _, err := root.Find(args)
	if err != nil || !found.HasParent() || found.Parent().CommandPath() != "perigee deploy" {
		return
	}
	// Parse on another tree: repeatable flags would get their values twice.
	scratch := (&app{output: &output{}}).root(nil)
	deploy, _, _ := scratch.Find([]string{"deploy"})
	deploy.RemoveCommand(deploy.Commands()...)
	_, rest, _ := scratch.Find(args)
	if deploy.ParseFlags(rest) != nil {
		return
	}
	if files, _ := deploy.Flags().GetStringArray("file"); len(files)+deploy.Flags().NArg() != 1 {
		return
	}
	_, err = os.Lstat(found.Name())
	if errors.Is(err, fs.ErrNotExist) && slices.Contains(deploy.Flags().Args(), found.Name()) {
		return
	}
	found.Parent().RemoveCommand(found)
}
